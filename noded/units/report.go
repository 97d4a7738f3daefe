package units

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/textform"
	"rolekey/internal/slack"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// reportLimit is how long ReportUnits waits for systemd to answer.
const reportLimit = 2 * time.Second

// State returns the units that have not loaded their current files, each with the reason. It does not
// query systemd.
func (r *Reloader) State() []rpc.UnitReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listUnloaded()
}

// CountBehind returns the number of units that need attention. Such a unit has not loaded its current
// files, has died after a reload or restart, or fails to start properly. CountBehind uses the stored
// state, and does not query systemd.
//
// On a machine without systemd, the administrator has to reload and restart services by hand. Units
// that only wait for the administrator in this way are not counted.
func (r *Reloader) CountBehind() int {
	r.mu.Lock()
	defer r.mu.Unlock()

	behind := map[string]bool{}
	for _, u := range r.listUnloaded() {
		if !u.Manual {
			behind[u.Unit] = true
		}
	}
	for name, u := range r.units {
		if u.Died != 0 || r.findFailure(u) != "" {
			behind[name] = true
		}
	}

	return len(behind)
}

func (r *Reloader) listUnloaded() []rpc.UnitReport {
	list := []rpc.UnitReport{}
	for _, name := range slices.Sorted(maps.Keys(r.units)) {
		switch u := r.units[name]; {
		case u.needsReload():
			list = append(list, r.describeReload(u))
		case r.needsRestart(u):
			list = append(list, r.describeRestart(u))
		}
	}
	return list
}

func (u *unit) describeActivity(a *activity, pending string) rpc.UnitReport {
	if a.failures == 0 && !a.manual {
		return rpc.UnitReport{Unit: u.name, Since: u.Since, Problem: pending, Pending: true}
	}
	return rpc.UnitReport{Unit: u.name, Since: u.Since, Problem: a.problem, Manual: a.manual}
}

func (r *Reloader) describeRestart(u *unit) rpc.UnitReport {
	if r.isRestarting(u) {
		return rpc.UnitReport{Unit: u.name, Since: u.Since, Problem: "it is being restarted", Pending: true, Restart: true}
	}
	report := u.describeActivity(&u.restart, cmp.Or(u.permitWait.reason, textform.UnitDue))
	report.Restart = true
	report.Blocked = report.Pending && u.permitWait.blocked
	report.FilesGone = u.hasFailedRunning(report) && slices.ContainsFunc(u.Backlog.listGrants(kindLoss), func(name string) bool {
		return r.grants[name] == nil
	})
	return report
}

// ReportUnits queries systemd once for the status of the grants' units and of any units in the
// parameter further. The first result is what [Reloader.State] returns at that moment. The second
// describes each queried unit. If there are no units, systemctl is not run.
func (r *Reloader) ReportUnits(further ...string) (unloaded []rpc.UnitReport, services []rpc.ServiceReport) {
	names := r.listNames(further)
	if len(names) == 0 {
		return r.State(), nil
	}

	ctx, cancel := slack.WithTimeout(context.Background(), reportLimit)
	defer cancel()
	list, _ := r.inspectUnits(ctx, names...) // on error, the units are reported with an unknown state

	r.mu.Lock()
	defer r.mu.Unlock()
	for n, name := range names {
		services = append(services, r.describeService(name, list[n]))
	}
	return r.listUnloaded(), services
}

func (r *Reloader) listNames(further []string) []string {
	names := slices.DeleteFunc(slices.Clone(further), func(name string) bool { return grants.CheckUnit(name) != nil })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.grants {
		if g.Unit != "" {
			names = append(names, g.Unit)
		}
	}

	// Include units whose reload has failed, even if their grant has been removed, so that a report
	// shows at once when such a unit has been stopped.
	for name, u := range r.units {
		if u.reload.failures > 0 && !u.reload.manual {
			names = append(names, name)
		}
	}
	return sortUnique(names)
}

func (r *Reloader) describeService(name string, s system.UnitStatus) rpc.ServiceReport {
	report := rpc.ServiceReport{Unit: name}
	if u := r.units[name]; u != nil {
		if u.seen != 0 {
			s = u.status // the stored status may be newer than s
		}
		report.Died = u.Died != 0
		report.StaleCRL = u.Backlog.listGrants(kindCRL)
		report.Unopened, report.Confirmed = r.listUnopened(u), r.listConfirmed(u)
		report.Failure = r.findFailure(u)
		if report.Failure != "" {
			s.State, s.Failed = system.UnitStopped, true
		}
	}

	report.NoProcess = s.State == system.UnitActive && s.NoProcess
	report.State = rpc.ServiceState(s.State)
	report.CannotReload = s.CannotReload
	report.Failed = s.Failed
	report.StartLimit = s.StartLimit
	report.Watched = r.cfg.Locate != nil
	return report
}
