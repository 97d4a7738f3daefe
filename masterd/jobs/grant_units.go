package jobs

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// isRestartWaiting reports whether u has a pending restart that has not failed. Jobs do not wait for
// such restarts.
func isRestartWaiting(u rpc.UnitReport) bool { return u.Restart && u.Pending }

// reportUnits reports the services that have died or have a pending restart. The parameter revoked
// is true if the job has revoked certificates. In that case, services that still use an older
// revocation list are reported too.
func (g *servicesWait) reportUnits(revoked bool) {
	s := g.State()
	var dead, stale []string
	due := map[string][]*state.Node{} // maps each unit to the nodes on which its restart is pending
	for _, n := range s.SortedNodes() {
		report := g.reports[n.UUID]
		if report == nil {
			continue
		}

		list := s.GrantsOf(n.UUID)
		for _, unit := range restarts.ListDead(list, report) {
			dead = append(dead, nameService(unit, n))
		}
		for _, i := range list.Items {
			if i.Restart != "" && slices.ContainsFunc(report.Units, func(u rpc.UnitReport) bool { return u.Unit == i.Restart && isRestartWaiting(u) }) {
				due[i.Restart] = append(due[i.Restart], n)
			}
		}

		g.reportFailed(s, n, report)
		for _, i := range restarts.ListStale(list, report) {
			stale = append(stale, nameService(i.Unit(), n))
		}
	}

	status := []finding.Remedy{finding.RunInCluster("gnt-cluster grants status").WithCondition("for details")}
	reportServices(g.Run, dead, finding.Finding{
		Code:     "service-dead",
		Severity: finding.Error,
		Text:     "ended at the last reload or restart, and not running",
		Remedies: status,
	})

	waiting := g.reportBlocked(s, due)
	reportServices(g.Run, waiting, finding.Finding{
		Code:     "restart-waits",
		Severity: finding.Busy,
		Text:     "will restart in turn, and use the former files until then",
		Remedies: status,
	})

	if revoked {
		reportServices(g.Run, stale, finding.Finding{
			Code:     "restart-needed",
			Text:     "a revocation restarts nothing, so these services may accept revoked certificates until you restart them",
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster remaining").WithCondition("for details")},
		})
	}
}

// reportBlocked warns about the services whose pending restart is blocked. It returns the other
// services, which are only waiting for the master's permission to restart. The parameter due maps
// each unit to the nodes on which its restart is pending.
func (g *servicesWait) reportBlocked(s *state.State, due map[string][]*state.Node) (waiting []string) {
	for _, unit := range slices.Sorted(maps.Keys(due)) {
		var services []string
		for _, n := range due[unit] {
			services = append(services, nameService(unit, n))
		}

		cause := g.describeBlock(s, unit, due[unit][0].UUID)
		if cause == "" {
			waiting = append(waiting, services...)
			continue
		}

		reportServices(g.Run, services, finding.Finding{
			Code:     "restart-blocked",
			Severity: finding.Warning,
			Text:     "the restart is blocked, so the former files stay in use: " + cause,
			Remedies: []finding.Remedy{restarts.AdviseOverride(unit)},
		})
	}
	return waiting
}

// describeBlock returns the reason why the given unit's restart is blocked on the given node, or "" if
// no such reason is known.
//
// The node's own report may not show the block, because the node may not have requested permission to
// restart yet. So describeBlock prefers to use the job's results for all nodes with the unit. If some
// results are missing, it falls back to the node's own report.
func (g *servicesWait) describeBlock(s *state.State, unit string, node cluster.NodeID) string {
	found := restarts.Situation{State: s, Unit: unit, Seen: map[cluster.NodeID]restarts.Status{}, Now: g.Now()}
	for _, id := range found.ListNodes() {
		_, isMissed := g.missed[id]
		switch report := g.reports[id]; {
		case report != nil && restarts.FindService(report, unit).Unit != "":
			found.Seen[id] = restarts.ReadStatus(report, unit)
		case (isMissed && report == nil) || s.Node(id).Flags.Offline: // the unit's state on this node is unknown
		case restarts.JudgeLoading(g.reports[node], unit) == restarts.LoadingBlocked:
			return "the unit is down or unknown on another node"
		default:
			return ""
		}
	}

	return found.DescribeBlock(node)
}

// reportLostFiles reports the units on n whose reload or restart has failed since the node lost a grant
// and its files.
func (g *servicesWait) reportLostFiles(n *state.Node) {
	report := g.reports[n.UUID]
	if report == nil {
		return
	}

	for _, unit := range restarts.ListUnits(g.State().GrantsOf(n.UUID), report) {
		if restarts.HasLostFiles(report, unit) {
			f := restarts.DescribeLostFiles(n.Name, unit)
			// The node is listed as unreachable, which already makes the job incomplete.
			f.Advisory = true
			g.Report(f)
		}
	}
}

// reportFailed warns about the units on n that have failed independently of a reload or restart, for
// example because they lacked the files that this job delivers.
func (g *servicesWait) reportFailed(s *state.State, n *state.Node, report *rpc.GrantsReport) {
	named := map[string]bool{}
	for _, i := range s.GrantsOf(n.UUID).Items {
		for _, f := range (restarts.Service{Node: n, Item: i, Report: report}).ListFindings(s.Grants).SelectCode(restarts.CodeFailed) {
			f.Severity, f.Advisory = finding.Warning, true
			if !named[i.Unit()] {
				g.Report(f)
			}
			named[i.Unit()] = true
		}
	}
}

func nameService(unit string, n *state.Node) string { return unit + " on " + string(n.Name) }

// WarnOfUnconfirmed warns about the units that the rotation of the given CAs does not wait for: stopped
// units, and units for which Rolekey cannot verify that they have loaded the new root certificates. It
// queries no node.
func WarnOfUnconfirmed(r *engine.Run, s *state.State, authorities []string) {
	var stopped, unconfirmed []string
	for _, o := range r.Master.Rotator().ListServices(s) {
		switch name := o.Item.Unit() + " on " + string(o.Node); {
		case !slices.ContainsFunc(o.Item.ListAuthorities(), func(a string) bool { return slices.Contains(authorities, a) }):
		case o.Evidence == grants.EvidenceStopped:
			stopped = append(stopped, name)
		case !slices.Contains(o.Provable, grants.PartRoots):
			unconfirmed = append(unconfirmed, name)
		}
	}

	edit := finding.RunInCluster("gnt-cluster grants edit")
	reportServices(r, stopped, finding.Finding{
		Code:     restarts.CodeStopped,
		Text:     "stopped, so the rotation reloads and restarts nothing there",
		Remedies: []finding.Remedy{edit.WithCondition("if another unit runs the service, to name that one")},
	})
	reportServices(r, unconfirmed, finding.Finding{
		Code: restarts.CodeUnconfirmed,
		Text: "unconfirmed: the rotation may go on without evidence that all new files are loaded. " +
			"A service that keeps its former files is cut off, and trusts the former root",
		Remedies: []finding.Remedy{
			finding.GiveAdvice("test or restart these services after the rotation"),
			edit.WithCondition("to get evidence with check or restart"),
		},
	})
}

// reportServices reports f with the given services as its subjects, unless the list is empty. The
// finding is advisory, because jobs do not wait for these services.
func reportServices(r *engine.Run, services []string, f finding.Finding) {
	slices.Sort(services)
	if len(services) > 0 {
		f.Subjects = finding.About(restarts.KindService, slices.Compact(services)...)
		f.Advisory = true
		r.Report(f)
	}
}

// deathDelay is how long a program may take to exit after a reload signal that it does not handle.
const deathDelay = time.Second

// recheckReloads detects programs that were killed by a reload. systemctl returns before such a program
// has exited. So recheckReloads waits for deathDelay, and then polls the nodes again whose grants
// reload a unit. The check is skipped if other jobs are waiting.
func (g *servicesWait) recheckReloads(ctx context.Context, nodes []*state.Node) {
	s := g.State()
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *state.Node) bool {
		_, missed := g.missed[n.UUID]
		reloads := slices.ContainsFunc(s.GrantsOf(n.UUID).Items, func(i *grants.Item) bool { return i.Reload != "" })
		return missed || !reloads || g.reports[n.UUID] == nil || !slices.ContainsFunc(g.reports[n.UUID].Services, mayRun)
	})
	if len(nodes) > 0 && !g.AreOthersWaiting() && task.Pause(ctx, deathDelay, nil) == nil {
		g.awaitNodes(ctx, nodes)
	}
}

func mayRun(s rpc.ServiceReport) bool {
	return s.State != rpc.ServiceUnknown && s.State != rpc.ServiceAbsent
}
