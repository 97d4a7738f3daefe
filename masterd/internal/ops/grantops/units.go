package grantops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// maxNamedUnits is how many services one line of a job's log names.
const maxNamedUnits = 10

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
		for _, i := range restarts.ListStale(list, report) {
			stale = append(stale, nameService(i.Unit(), n))
		}
	}
	g.logServices(" - ERROR: These services ended at their last reload or restart, and do not run: %s", dead)
	g.logServices(" - NOTICE: These services restart in turn, and use their former files until then: %s. See gnt-cluster grants status", waiting)
	if revoked {
		g.logServices(" - WARNING: A revocation restarts nothing, so these services may accept revoked certificates until you restart them: %s. See gnt-cluster remaining", stale)
	}
}

func nameService(unit string, n *state.Node) string { return unit + " on " + string(n.Name) }

func (g *servicesWait) logServices(format string, services []string) {
	slices.Sort(services)
	services = slices.Compact(services)
	if more := len(services) - maxNamedUnits; more > 0 {
		services = append(services[:maxNamedUnits], fmt.Sprintf("and %d more", more))
	}
	if len(services) > 0 {
		g.Log(fmt.Sprintf(format, strings.Join(services, ", ")))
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
