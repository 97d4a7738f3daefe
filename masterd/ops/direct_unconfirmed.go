package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// DescribeUnconfirmed predicts whether Rolekey will be able to confirm that each systemd unit uses its
// new files. Where that will be impossible, it returns a message with advice. The first result has all
// messages. The second repeats those that are only about unmodified grants.
func (c GrantsChange) DescribeUnconfirmed(ctx context.Context, ask AskUnits, s, next *state.State, observed []restarts.Observed) (lines, unchanged []string) {
	ctx, cancel := slack.WithTimeout(ctx, reloadCheckTimeout)
	defer cancel()

	byNode := map[cluster.Name][]restarts.Observed{}
	for _, o := range observed {
		byNode[o.Node] = append(byNode[o.Node], o)
	}

	type uncertainty struct {
		text      string
		isChanged bool
	}
	nodes := next.SortedNodes()
	found := task.Map(nodes, MaxAsked, func(n *state.Node) (uncertainties []uncertainty) {
		items, changed := c.listItemsWithUnits(s, next, n)
		report := fetchUnits(ctx, ask, n.UUID, items)
		for _, i := range items {
			if text := explainUnconfirmedUnit(i, restarts.FindService(report, i.Unit()), c.listUnprovable(i, byNode[n.Name])); text != "" {
				uncertainties = append(uncertainties, uncertainty{text, slices.Contains(changed, i)})
			}
		}
		return uncertainties
	})

	where := map[string][]string{}
	isChanged := map[string]bool{}
	for at, uncertainties := range found {
		for _, d := range uncertainties {
			where[d.text] = append(where[d.text], string(nodes[at].Name))
			isChanged[d.text] = isChanged[d.text] || d.isChanged
		}
	}

	for _, text := range slices.Sorted(maps.Keys(where)) {
		line := "on " + joinFirstNodes(slices.Compact(where[text])) + ", " + text
		lines = append(lines, line)
		if !isChanged[text] {
			unchanged = append(unchanged, line)
		}
	}
	return lines, unchanged
}

// listItemsWithUnits returns the grants of node n that have a systemd unit and are affected by the
// change c. A new grants file is considered to affect every grant. The second result is the subset
// whose definition or files differ between the two states.
func (c GrantsChange) listItemsWithUnits(s, next *state.State, n *state.Node) (items, changed []*grants.Item) {
	had, gets := s.GrantsOf(n.UUID), next.GrantsOf(n.UUID)
	items = slices.DeleteFunc(slices.Clone(gets.Items), func(i *grants.Item) bool { return i.Unit() == "" })

	if c.Kind() != state.KindGrants {
		touched := listTouchedItems(s, next, n)
		items = slices.DeleteFunc(items, func(i *grants.Item) bool { return !slices.Contains(touched, i) })
		return items, items
	}

	for _, i := range items {
		was := had.Item(i.Name)
		if was == nil || !(restarts.Observed{Item: was}).AppliesTo(i) || !i.HasSameContent(gets, was, had) {
			changed = append(changed, i)
		}
	}
	return items, changed
}

// fetchUnits asks a node for the state of the systemd units of the given grants. Failed requests are
// ignored, so the report may be empty, but it is never nil.
func fetchUnits(ctx context.Context, ask AskUnits, node cluster.NodeID, items []*grants.Item) *rpc.GrantsReport {
	all := new(rpc.GrantsReport)
	for part := range slices.Chunk(items, rpc.MaxAskedUnits) {
		var units []string
		for _, i := range part {
			units = append(units, i.Unit())
		}

		if report, err := ask(ctx, node, strings.Join(units, " ")); err == nil {
			all.Services = append(all.Services, report.Services...)
		}
	}
	return all
}

// listUnprovable considers the parts of grant i that the change affects, such as the certificate or the
// CA roots. It returns a part if Rolekey has no way to verify that a running unit has loaded that part.
func (c GrantsChange) listUnprovable(i *grants.Item, observed []restarts.Observed) []grants.Part {
	parts, provable := restarts.ListParts(i), restarts.ExpectProvable(i)
	if c.Kind() == state.KindGrantRenewal {
		parts = []grants.Part{grants.PartCertificate}
	}
	for _, o := range observed {
		wasRunning := len(o.Provable) > 0 || o.Evidence == grants.EvidenceConfirmed || o.Evidence == grants.EvidenceUnconfirmed
		if o.AppliesTo(i) && wasRunning {
			provable = o.Provable
		}
	}
	return slices.DeleteFunc(parts, func(part grants.Part) bool { return slices.Contains(provable, part) })
}

// explainUnconfirmedUnit explains why it cannot be confirmed that the unit of grant i has loaded a change: the
// unit is stopped, or some parts cannot be verified. It returns "" if neither applies.
func explainUnconfirmedUnit(i *grants.Item, unit rpc.ServiceReport, unprovable []grants.Part) string {
	var clauses []string
	// Skip units that have failed or died, because the job that follows reports them.
	if restarts.IsStopped(unit) && !unit.Failed && !unit.Died {
		clauses = append(clauses, restarts.DescribeStop(unit))
	}
	if len(unprovable) > 0 {
		clauses = append(clauses, fmt.Sprintf("unit %s is unconfirmed after a change of the %s of grant %s, because Rolekey cannot see what it loads; %s",
			i.Unit(), restarts.NameParts(unprovable), i.Name, restarts.AdviseEvidence(i, unprovable)))
	}
	return strings.Join(clauses, ". Also, ")
}
