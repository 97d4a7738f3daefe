package noded

import (
	"context"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/internal/report/pending"
	"rolekey/noded/masterip"
)

// listPending returns the background work that this machine's daemons have not finished yet. The result
// is never nil, so that a client can distinguish "nothing pending" from a reply that does not list
// pending work.
func (d *Daemon) listPending(ctx context.Context) []pending.Work {
	list := []pending.Work{}
	m := d.runningMember()
	switch {
	case m != nil && !m.feed.Removed():
		list = append(list, m.listPending(ctx)...)
	case m == nil:
		if err := d.explainNoMember(); err != nil {
			list = pending.Report(pending.Map, "", err.Error())
		}
	}
	return list
}

// listPending collects the unfinished background work of the member's components. The order matters: if
// component A hands work to component B, A is queried first. Otherwise, work that moves from A to B
// between the two queries would be missed.
func (m *member) listPending(ctx context.Context) []pending.Work {
	v := m.view()
	if v.Map == nil {
		return pending.Report(pending.Map, "", "this node holds no map")
	}

	return slices.Concat(
		m.listMapWork(v),
		m.role.ListPending(),
		m.command.ListPending(),
		m.upkeep.ListPending(),
		m.logins.ListPending(),
		m.certs.ListPending(),
		m.entryProgress.Report(pending.OwnEntry, m.news.Wait()),
		m.hosts.ListPending(ctx),
		m.listAddressWork(),
		m.facts.ListPending(),
		m.feed.ListPending(),
		m.grants.ListPending(),
		m.reloads.ListPending(),
		m.masterd.ListPending(ctx, v, m.candidate(v)),
		pending.ReportIf(m.view() != v, pending.Map),
	)
}

func (m *member) listMapWork(v *candmap.View) []pending.Work {
	_, behind := m.keeper.Behind()
	if m.announced.Load() != v || behind || !v.Complete() {
		return pending.Report(pending.Map, "", "")
	}
	switch ack := m.keeper.Ack(); {
	case len(ack.Problems) > 0:
		return pending.Report(pending.Map, "", strings.Join(ack.Problems, "; "))
	case !ack.Fresh:
		return pending.Report(pending.Map, "", "the map is stale")
	}
	return nil
}

func (m *member) listAddressWork() []pending.Work {
	want := m.wantAddress()
	got := m.address.Status()
	act, _ := masterip.Decide(want)
	holdsWanted := got.Held && got.Address != nil && want.Address != nil && *got.Address == *want.Address
	if (act == masterip.Hold && !holdsWanted) || (act == masterip.Drop && got.Held) {
		return pending.Report(pending.Address, "", got.Problem)
	}
	return nil
}
