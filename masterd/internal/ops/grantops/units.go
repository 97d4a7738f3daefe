package grantops

import (
	"context"
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// isRestartWaiting reports whether a unit is due for a restart that has not failed. No job waits
// for that.
func isRestartWaiting(u rpc.UnitReport) bool { return u.Restart && u.Pending }

// reportUnits names the services that have died, those whose restart is under way and, if the job has
// revoked certificates, those that keep an earlier list of them.
func (g *servicesWait) reportUnits(revoked bool) {
	s := g.State()
	var dead, waiting, stale []string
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
				waiting = append(waiting, nameService(i.Restart, n))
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

// reportFailed names the units that have failed by themselves, such as for want of the files that they
// get by this job.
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

// WarnOfUnconfirmed names the units for whose evidence the rotations of some authorities do not wait.
// It asks no node.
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

// reportServices reports a finding about services, if there are any. No job waits for them.
func reportServices(r *engine.Run, services []string, f finding.Finding) {
	slices.Sort(services)
	if len(services) > 0 {
		f.Subjects = finding.About(restarts.KindService, slices.Compact(services)...)
		f.Advisory = true
		r.Report(f)
	}
}

// deathDelay is how long a program may take to end after a signal that it does not handle.
const deathDelay = time.Second

// recheckReloads asks the nodes with units to reload once more, because systemctl returns before a
// program dies of its reload. No other job waits for that.
func (g *servicesWait) recheckReloads(ctx context.Context, nodes []*state.Node) {
	s := g.State()
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *state.Node) bool {
		_, missed := g.missed[n.UUID]
		reloads := slices.ContainsFunc(s.GrantsOf(n.UUID).Items, func(i *grants.Item) bool { return i.Reload != "" })
		return missed || !reloads || g.reports[n.UUID] == nil || !slices.ContainsFunc(g.reports[n.UUID].Services, mayRun)
	})
	if len(nodes) > 0 && !g.AreOthersWaiting() && task.Pause(ctx, deathDelay) == nil {
		g.awaitNodes(ctx, nodes)
	}
}

func mayRun(s rpc.ServiceReport) bool {
	return s.State != rpc.ServiceUnknown && s.State != rpc.ServiceAbsent
}
