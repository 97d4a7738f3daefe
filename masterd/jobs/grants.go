package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Each job ends here: settleGrants waits until the services of the nodes follow what the job
// changed. So whoever loses a role also loses certificates before the job succeeds, and no
// operation can forget that.

// beganWith returns the state before the first change of a job; nil if that was made before
// this master took up the job.
func beganWith(s *state.State, j *state.Job) *state.State {
	admitted := slices.ContainsFunc(j.Ops, func(raw json.RawMessage) bool { return opcode.ID(raw) == opcode.NodeAdd })
	if j.Status != state.JobQueued || changedSomething(j) || admitted {
		return nil
	}
	return s
}

// enforces reports whether the success of a job means that its result is in force.
func (r *run) enforces() bool {
	return !r.dry && slices.ContainsFunc(r.job.Ops, func(raw json.RawMessage) bool {
		id := opcode.ID(raw)
		return inForce[id] || id == opcode.TagsSet || id == opcode.TagsDel
	})
}

// servicesBehind returns the nodes whose services must follow the changes between two states.
// If before is nil, these are all nodes that are not offline.
func servicesBehind(before, after *state.State) (nodes []*state.Node) {
	for _, n := range after.SortedNodes() {
		if before == nil {
			if !n.Flags.Offline {
				nodes = append(nodes, n)
			}
			continue
		}
		was, is := servicesWanted(before, n.UUID), servicesWanted(after, n.UUID)
		if was.List != is.List || was.Trust != is.Trust && !is.List.IsZero() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// settleGrants waits until the nodes have removed the files of grants that they lost, and have
// the newest lists of revoked certificates. It names those that have not. A job that failed
// may have changed something, too.
func (r *run) settleGrants(ctx context.Context, failed error) {
	before, s, changed := r.began, r.c.State(), true
	if s.Grants == nil && (before == nil || before.Grants == nil) {
		return
	}
	r.tellWithheld(before, s)
	if err := r.exposed(ctx, before, s); err != nil {
		r.say(fmt.Sprintf(" - WARNING: A former master candidate knows the keys of the authorities for services, and the master tries again to replace them: %v", err))
	}
	if before != nil && failed == nil && r.enforces() && before.Head().Version == s.Head().Version {
		before, changed = nil, false // an earlier job may not have reached all nodes
	}
	nodes := slices.DeleteFunc(servicesBehind(before, s), func(n *state.Node) bool { return string(n.Name) == r.anew })
	g := r.services(false, servicesLimit)
	if g == nil || len(nodes) == 0 {
		return
	}
	g.all(ctx, nodes)
	if ctx.Err() == nil {
		g.tellMissed(nodes)
		g.tellAccepting(before)
		if changed {
			g.tellManual(revokedUntil(before, g.c.State()).After(g.c.Now()))
		}
	}
}

// tellManual names the services that only root can reload, because their nodes do not run
// systemd, such as in containers. The job does not wait for them.
func (g *servicesRoll) tellManual(revoked bool) {
	var manual []string
	for _, n := range g.c.State().SortedNodes() {
		if report := g.reports[n.UUID]; report != nil {
			for _, u := range report.Units {
				if u.Manual {
					manual = append(manual, fmt.Sprintf("%s on %s", u.Unit, n.Name))
				}
			}
		}
	}
	if len(manual) == 0 {
		return
	}
	text := " - NOTICE: Reload these services yourself, because their nodes do not run systemd: "
	if revoked {
		text = " - WARNING: Reload these services yourself, because their nodes do not run systemd. Until then they accept the revoked certificates: "
	}
	g.say(text + strings.Join(manual, ", "))
}

// unreached returns the nodes that the job has named as not following the newest map.
func (r *run) unreached() []state.Unreachable {
	if r.update.Unreachable != nil {
		return *r.update.Unreachable
	}
	if j := r.c.State().Jobs[r.job.ID]; j != nil {
		return j.Unreachable
	}
	return nil
}

// away reports whether a node did not answer when it got the map.
func (r *run) away(n *state.Node) bool {
	return Spread{Unreachable: r.unreached()}.silent(n.Name)
}

// tellMissed adds the nodes whose services do not follow to those that are unreachable.
func (g *servicesRoll) tellMissed(nodes []*state.Node) {
	list := slices.Clone(g.unreached())
	var missed []string
	asked := 0
	for _, n := range nodes {
		why, open := g.missed[n.UUID]
		until := certificatesEnd(n, g.c.Now())
		if n.Flags.Offline {
			if open && until != nil {
				g.say(fmt.Sprintf(" - INFO: Node %s is offline and has not confirmed that its services lost their certificates. These end at %s", n.Name, bound(until)))
			}
			continue
		}
		asked++
		if !open {
			continue
		}
		text := strings.Join(why, "; ")
		missed = append(missed, string(n.Name)) // the list of unreachable nodes says why
		list = withServices(list, n, text, until, g.c.Now())
	}
	if asked > 0 {
		g.toldOf("services", asked, missed)
	}
	if len(missed) > 0 {
		g.update.Unreachable = &list
	}
}

// withServices adds a node whose services do not follow to a list, or says so in its entry.
// The trust of a node in the former map has ended if only its services do not follow.
func withServices(list []state.Unreachable, n *state.Node, why string, until *time.Time, now time.Time) []state.Unreachable {
	at := slices.IndexFunc(list, func(u state.Unreachable) bool { return u.Node == string(n.Name) })
	if at < 0 {
		now = candmap.Stamp(now)
		list, at = append(list, state.Unreachable{Node: string(n.Name), RPCUntil: &now, SSHUntil: &now}), len(list)
	}
	list[at].GrantsUntil = until
	if list[at].Answer == "" {
		list[at].Answer = safetext.Shorten(why, state.MaxAnswer)
	}
	return list
}

// certificatesEnd returns when the last certificate ends that a node got for its services; nil
// if it has none that is valid.
func certificatesEnd(n *state.Node, now time.Time) *time.Time {
	if n.Issued == nil {
		return nil
	}
	var last time.Time
	for _, span := range n.Issued.Live {
		if span.Until.After(last) {
			last = span.Until
		}
	}
	if !last.After(now) {
		return nil
	}
	return &last
}

// tellAccepting says until when services may accept certificates that the job revoked.
func (g *servicesRoll) tellAccepting(before *state.State) {
	if len(g.missed) == 0 {
		return
	}
	until := revokedUntil(before, g.c.State())
	if !until.After(g.c.Now()) {
		return
	}
	var names []string
	for id := range g.missed {
		names = append(names, string(g.name(id)))
	}
	slices.Sort(names)
	g.say(fmt.Sprintf(" - WARNING: Until they follow, services on these nodes accept the revoked certificates, which end at %s: %s",
		bound(&until), strings.Join(names, ", ")))
}

// revokedUntil returns when the last certificate ends by itself that was revoked between two
// states. If before is nil, all revoked certificates count.
func revokedUntil(before, after *state.State) (last time.Time) {
	if after.Grants == nil {
		return last
	}
	for _, a := range after.Grants.Authorities {
		var known []state.Revoked
		if before != nil {
			if old := before.Grants.Authority(a.Name); old != nil {
				known = old.Revoked
			}
		}
		for _, r := range a.Revoked {
			if !r.Until.After(last) {
				continue
			}
			if _, also := slices.BinarySearchFunc(known, r, bySerial); !also {
				last = r.Until
			}
		}
	}
	return last
}

// bySerial is the order of the lists of revoked certificates.
func bySerial(a, b state.Revoked) int { return slices.Compare(a.Serial[:], b.Serial[:]) }

// tellWithheld names the grants that nodes get only after root has confirmed them, because
// somebody asked for the change over the remote API.
func (r *run) tellWithheld(before, s *state.State) {
	if !slices.ContainsFunc(r.job.Ops, overRAPI) {
		return
	}
	for _, n := range s.SortedNodes() {
		names, renamed := s.Withheld(n.UUID)
		if before != nil {
			if was, also := before.Withheld(n.UUID); slices.Equal(was, names) && also == renamed {
				continue
			}
		}
		var what []string
		if len(names) > 0 {
			what = append(what, "grants "+strings.Join(names, ", "))
		}
		if renamed {
			what = append(what, "its new name and addresses in certificates")
		}
		if len(what) > 0 {
			r.say(fmt.Sprintf(" - NOTICE: Node %s gets this only after root on the master has confirmed it: %s. The command is: gnt-cluster grants confirm %s",
				n.Name, strings.Join(what, "; "), n.Name))
		}
	}
}

// overRAPI reports whether somebody asked for an operation over the remote API.
func overRAPI(raw json.RawMessage) bool {
	var op struct {
		RAPI bool `json:"rapi"`
	}
	return json.Unmarshal(raw, &op) == nil && op.RAPI
}

// dismiss tells a node that it is removed. If the node does not answer, the error says when
// its certificates for services end.
func (r *run) dismiss(ctx context.Context, gone *state.Node) error {
	err := r.c.Dismiss(ctx, gone)
	if until := certificatesEnd(gone, r.c.Now()); err != nil && until != nil {
		return cluster.Errorf(cluster.CodeOf(err), "%v; its certificates for services are revoked, and end at %s", err, bound(until))
	}
	return err
}
