package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// revokingCheckTimeout is the timeout for querying the nodes before a change that revokes certificates. Other
// changes use the longer reloadCheckTimeout.
const revokingCheckTimeout = 100 * time.Millisecond

// WarnOfMove adds warnings to e about services that lose connectivity because their grants move to
// another CA. It must be called before the commit, because it asks the nodes whether their services
// have loaded the current files.
func (e *GrantsEffect) WarnOfMove(ctx context.Context, ask AskUnits, s *state.State) {
	if s.Grants == nil || s.GrantsText() == e.Next.GrantsText() {
		return
	}

	holders := map[string][]string{} // maps each grant to the nodes that receive it
	for _, n := range s.SortedNodes() {
		for _, i := range s.GrantsOf(n.UUID).Items {
			holders[i.Name] = append(holders[i.Name], string(n.Name))
		}
	}

	warn := func(text string, names []string) {
		var services []string
		for _, name := range names {
			g := s.Grants.Config.Grant(name)
			services = append(services,
				fmt.Sprintf("%s (%s)", name,
					strings.TrimSpace(g.Unit()+" on "+cmp.Or(joinFirstNodes(holders[name]), "people's workstations"))))
		}
		if len(names) > 0 {
			e.Warnings = append(e.Warnings, text+": "+strings.Join(services, "; "))
			e.CutOff = slices.Compact(slices.Sorted(slices.Values(append(e.CutOff, names...))))
		}
	}

	m := grants.PlanMove(&s.Grants.Config, &e.Next.Grants.Config, func(g *grants.Grant) bool { return g.IsForPeople() || len(holders[g.Name]) > 0 })
	warn("the services of these grants are cut off until they and their clients have loaded the new files", m.Interrupted)
	warn("some of these grants stop accepting each other's certificates, so their services are cut off if they connect to each other", m.Separated)
	if len(m.Interrupted) > 0 {
		e.Warnings = append(e.Warnings,
			fmt.Sprintf("to avoid that, apply three edits to all grants that connect to each other, "+
				"and wait after each until gnt-cluster grants status shows nothing due: "+
				"1. add also_trust = %[2]q; 2. change the authority to %[2]q, and also_trust to %[1]q; 3. remove also_trust", m.From, m.To))
	}

	warn("these grants have not confirmed the previous change, "+
		"so their services may be cut off until they have loaded their files", e.listUnloaded(ctx, ask, s, m.Prepared))
}

// listUnloaded asks the nodes whether their services have loaded the current files of the named grants.
// It returns the grants that lack a confirmation from at least one node.
func (e *GrantsEffect) listUnloaded(ctx context.Context, ask AskUnits, s *state.State, names []string) []string {
	if len(names) == 0 {
		return names
	}

	limit := reloadCheckTimeout
	if e.Revokes {
		limit = revokingCheckTimeout
	}
	ctx, cancel := slack.WithTimeout(ctx, limit)
	defer cancel()

	found := task.Map(s.SortedNodes(), MaxAsked, func(n *state.Node) (unloaded []string) {
		list := s.GrantsOf(n.UUID)
		items := slices.DeleteFunc(slices.Clone(list.Items), func(i *grants.Item) bool { return !slices.Contains(names, i.Name) })
		if len(items) == 0 {
			return nil
		}

		report, err := ask(ctx, n.UUID, "")
		for _, i := range items {
			if err != nil || report.List != list.Digest() || isUnloaded(s.Grants, restarts.Service{Node: n, Item: i, Report: &report}) {
				unloaded = append(unloaded, i.Name)
			}
		}
		return unloaded
	})

	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(found...))))
}

func isUnloaded(g *state.Grants, s restarts.Service) bool {
	return s.NameUnopened(g, rpc.UnopenedLoading)+s.NameUnopened(g, rpc.UnopenedStale) != "" ||
		slices.ContainsFunc(s.Report.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Item.Unit() && !u.Manual }) ||
		slices.ContainsFunc(s.Report.Grants, func(g rpc.GrantReport) bool { return g.Name == s.Item.Name && g.Outdated })
}
