package units

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"rolekey/noded/system"
)

// After a reload or restart, noded watches whether the unit survives. Until the unit has been seen to
// run for cleanExitTime, a stop is blamed on the reload or restart. Until it has been seen to run for
// failureTime, so is a failure.
const (
	cleanExitTime = 3 * time.Second
	failureTime   = 9 * time.Second
)

// showLimit is the timeout for querying systemd for the status of one unit.
const showLimit = 30 * time.Second

// inspectUnits queries systemd for the status of the named units with a single command, and updates
// their records from the result.
func (r *Reloader) inspectUnits(ctx context.Context, names ...string) ([]system.UnitStatus, error) {
	r.mu.Lock()
	asked := r.readClock()
	r.mu.Unlock()
	list, err := showUnits(ctx, r.cfg.Manager, names...)

	r.update(func() {
		r.collectOpens()
		for n, name := range names {
			if u := r.units[name]; u != nil && asked > u.seen {
				u.status = list[n]
				u.seen = asked
				u.silent = err != nil && !errors.Is(err, ErrNoSystemd)

				r.noteStarts(u)
				r.noteLoading(u)
				r.noteDeath(u)
				for _, g := range r.selectWatched(name) {
					g.noteStatus(u.status, asked, r.readClock())
				}
			}
		}
	})
	return list, err
}

func (r *Reloader) inspectUnit(ctx context.Context, u *unit) (system.UnitStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, showLimit)
	defer cancel()
	list, err := r.inspectUnits(ctx, u.name)
	return list[0], err
}

// noteLoading removes from u's backlog the changes that the unit read when it last started or, if it is
// stopped, will read at its next start.
func (r *Reloader) noteLoading(u *unit) {
	switch s := u.status; {
	case s.State == system.UnitStopped:
		r.dropChanges(u, func(c change) bool { return c.At < u.seen })
	case s.State == system.UnitUnknown, s.Started > r.readClock():
		// Nothing can be concluded. A start time in the future must come from a different clock.
	default:
		r.dropChanges(u, func(c change) bool { return c.At < s.Started })
	}
}

// dropChanges removes the matching changes from u's backlog. If the unit then needs no reload, the
// retry state for reloads is reset. The same applies to restarts.
func (r *Reloader) dropChanges(u *unit, match func(change) bool) {
	u.Backlog.dropChanges(match)
	r.forgetLostGrants(u, match)
	if !u.Backlog.hasKind(kindReload) {
		r.endActivity(u, &u.reload)
	}
	if !u.Backlog.hasKind(kindRestart) {
		r.endActivity(u, &u.restart)
		u.restartGeneration++
		u.permitWait = permitWait{}
	}
}

func (r *Reloader) endActivity(u *unit, a *activity) {
	if a.problem != "" {
		r.cfg.Log.Info("A unit does not use former files any more", zap.String("unit", u.name))
	}
	a.reset()
}

// noteDeath sets u.Died if the unit's status shows that its last reload or restart killed it, and
// clears u.Died once the unit has run again.
func (r *Reloader) noteDeath(u *unit) {
	s := u.status
	if u.Died != 0 && (s.State == system.UnitActive || (s.State == system.UnitStopped && !s.Failed && s.Started > u.Died)) {
		u.Died = 0
	}

	switch age := u.seen - u.Touched; {
	case u.Touched == 0:
	case s.State == system.UnitStopped && (s.Failed || !u.survived):
		u.Touched = 0
		u.Died = u.seen
		r.cfg.Log.Error("A unit has ended after its reload or restart, and noded does not start it", zap.String("unit", u.name))
	case u.acting > 0:
	case s.State == system.UnitActive && u.processStarted != 0 && s.Started != u.processStarted:
		u.Touched = 0
		r.cfg.Log.Warn("A unit has started again right after its reload, which may have ended it", zap.String("unit", u.name))
	case s.State == system.UnitStopped, s.State == system.UnitActive && age >= failureTime, age >= commandTimeout:
		u.Touched = 0
	case s.State == system.UnitActive && age >= cleanExitTime:
		u.survived = true
	}
}

// touchUnit runs command, which reloads or restarts u, and schedules checks of whether the unit
// survives it.
func (r *Reloader) touchUnit(u *unit, k kind, command func() error) error {
	watched := false
	mark := func() {
		u.Touched = r.readClock()
		u.survived = false
		u.watch.next = time.Now().Add(firstPause)
	}

	r.update(func() {
		u.acting++
		watched = u.status.State != system.UnitUnknown
		if watched {
			u.processStarted = 0
			if k == kindReload && !u.restarting {
				u.processStarted = u.status.Started
			}
			mark()
			_ = r.saveRecords() // on failure, Run saves again and logs the error
		}
	})

	defer r.update(func() {
		u.acting--
		if watched && u.Touched != 0 {
			mark()
		}
	})

	return command()
}

func (u *unit) needsWatch() bool {
	return (u.Touched != 0 || u.Died != 0 || u.Failing || u.OpenRestart != nil) && u.acting == 0
}

// watchUnit checks once whether u is running, and schedules the next check. A reload or restart is
// followed by three checks: after one second, after cleanExitTime and after failureTime. While noded
// waits for a restarted unit to run steadily (see isRestarting), there is a check every second. A unit that
// has died or failed is checked until it runs again.
func (r *Reloader) watchUnit(ctx context.Context, u *unit) {
	_, _ = r.inspectUnit(ctx, u) // on error, the next check queries systemd again
	r.endRestartIfServing(ctx, u)
	r.update(func() {
		pause := computeWatchPause(u.seen - u.Touched)
		if r.isRestarting(u) {
			pause = firstPause
		}
		u.watch.next = time.Now().Add(pause)
	})
}

func computeWatchPause(age time.Duration) time.Duration {
	for _, next := range []time.Duration{cleanExitTime, failureTime} {
		if age < next {
			return min(next-age+time.Millisecond, failureTime)
		}
	}
	return recheckInterval
}
