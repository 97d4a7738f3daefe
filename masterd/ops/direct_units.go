package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AskUnits asks a node for the state of systemd units. units is a space-separated list, as in
// rpc.GrantsSettleRequest. The function is nil if the daemon cannot query nodes.
type AskUnits func(ctx context.Context, node cluster.NodeID, units string) (rpc.GrantsReport, error)

// PlanRestart returns the command that lets the pending restarts of unit proceed despite nodes on which
// the unit is down or in an unknown state. It also returns the response for the caller. If the response
// lists no node, there is nothing to commit.
func PlanRestart(ctx context.Context, askUnits AskUnits, s *state.State, unit string, now time.Time) (Command, wire.AllowedRestarts, error) {
	found, err := fetchUnitStatus(ctx, askUnits, s, restarts.QualifyUnit(unit), now)
	if err != nil {
		return Command{}, wire.AllowedRestarts{}, err
	}
	change := state.RestartOverrideChange{Unit: found.Unit, Override: found.PlanOverride()}
	return RestartAllow.MakeCommand(change), describeOverride(found, change.Override), nil
}

// fetchUnitStatus collects the status of unit from the nodes that have it. It returns an error if no grant
// restarts the unit.
func fetchUnitStatus(ctx context.Context, askUnits AskUnits, s *state.State, unit string, now time.Time) (restarts.Situation, error) {
	found := restarts.Situation{State: s, Unit: unit, Seen: map[cluster.NodeID]restarts.Status{}, Now: now}
	if !s.RestartsUnit(unit) {
		return found, cluster.Errorf(cluster.CodeNotFound, "no grant restarts unit %.80q", unit).
			WithHint("gnt-cluster grants status lists the restarts that wait")
	}
	if askUnits == nil {
		return found, cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot ask the nodes for their units")
	}

	ask := func(id cluster.NodeID) (rpc.GrantsReport, error) { return askUnits(ctx, id, unit) }
	for _, got := range task.Collect(found.ListNodes(), MaxAsked, ask) {
		var status restarts.Status // the zero value means that the status is unknown
		if got.Err == nil {
			status = restarts.ReadStatus(&got.Value, unit)
		}
		found.Seen[got.Item] = status
	}
	return found, context.Cause(ctx)
}

func describeOverride(s restarts.Situation, o state.RestartOverride) wire.AllowedRestarts {
	out := wire.AllowedRestarts{Unit: s.Unit, Nodes: []string{}, Ignored: []wire.RestartObstacle{}}
	for _, due := range o.Due {
		out.Nodes = append(out.Nodes, string(s.State.NameOf(due.Node)))
	}
	for _, id := range o.Ignored {
		out.Ignored = append(out.Ignored, wire.RestartObstacle{Node: string(s.State.NameOf(id)), Reason: s.DescribeObstacle(id)})
	}
	return out
}

// reloadCheckTimeout is the timeout for querying the nodes about their systemd units during a change of
// the grants.
const reloadCheckTimeout = 2 * time.Second

// reloadCheck is the result of asking one node about the units that its grants reload: which units
// cannot reload, and whether the query failed.
type reloadCheck struct {
	unable []string
	silent bool
}

// WarnOfReloads checks the systemd units that grants are configured to reload, and returns a warning
// for each unit that does not support reloading. If unknown is true, it also warns about the nodes
// that did not respond.
func WarnOfReloads(ctx context.Context, askUnits AskUnits, s *state.State, unknown bool) (warnings []string) {
	if askUnits == nil {
		return []string{"this daemon cannot ask the nodes whether their units can reload"}
	}

	ctx, cancel := slack.WithTimeout(ctx, reloadCheckTimeout)
	defer cancel()
	nodes := s.SortedNodes()
	checks := task.Map(nodes, MaxAsked, func(n *state.Node) reloadCheck {
		return checkReloads(ctx, askUnits, n.UUID, s.GrantsOf(n.UUID))
	})

	unable := map[string][]string{}
	silent := []string{}
	for i, c := range checks {
		for _, unit := range c.unable {
			unable[unit] = append(unable[unit], string(nodes[i].Name))
		}
		if c.silent {
			silent = append(silent, string(nodes[i].Name))
		}
	}

	for _, unit := range slices.Sorted(maps.Keys(unable)) {
		warnings = append(warnings,
			fmt.Sprintf("unit %s cannot reload on %s, because it has no ExecReload, or systemctl status shows it as masked or not loaded. "+
				"If it has none, add one with systemctl edit, or write restart instead of reload in the grant",
				unit, joinFirstNodes(unable[unit])))
	}
	if unknown && len(silent) > 0 {
		warnings = append(warnings, "these nodes do not say whether their units can reload: "+joinFirstNodes(silent))
	}
	return warnings
}

func checkReloads(ctx context.Context, askUnits AskUnits, node cluster.NodeID, list *grants.List) (c reloadCheck) {
	var units []string
	for _, i := range list.Items {
		if i.Reload != "" && !slices.Contains(units, i.Reload) {
			units = append(units, i.Reload)
		}
	}

	for part := range slices.Chunk(units, rpc.MaxAskedUnits) {
		report, err := askUnits(ctx, node, strings.Join(part, " "))
		c.silent = err != nil
		if c.silent {
			break
		}

		for _, unit := range part {
			if slices.ContainsFunc(report.Services, func(s rpc.ServiceReport) bool { return s.Unit == unit && s.CannotReload }) {
				c.unable = append(c.unable, unit)
			}
		}
	}
	return c
}

// joinFirstNodes joins the first five node names with commas, followed by the number of omitted nodes.
func joinFirstNodes(names []string) string {
	const limit = 5
	return safetext.JoinWithCount(names, limit, ", ", " and %d more nodes")
}
