package units

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/system"
)

// mayRestart reports whether a restart is due, and no further change of the files is under way.
func (r *Reloader) mayRestart(u *unit) bool {
	return u.Backlog.hasKind(kindRestart) && !r.isRestarting(u) && !r.isWriting(u) && (r.paused == 0 || u.Backlog.isUrgent(r.cfg.Now()))
}

// attemptRestart asks the master for a permit to restart u, and restarts the unit if the master grants it.
func (r *Reloader) attemptRestart(ctx context.Context, u *unit) {
	var loads int
	r.update(func() { loads = u.restartGeneration })
	if _, ok := r.prepareRestart(ctx, u); !ok || !r.obtainPermit(ctx, u) {
		return
	}

	granted := time.Now()
	before, ok := r.prepareRestart(ctx, u) // check again: the master's answer may have taken seconds
	var began time.Duration
	r.update(func() {
		// Use the master's permission only if u.restartGeneration is unchanged. A change means that the
		// unit briefly needed no restart. If a report showed that, the master has passed the permission
		// on to another node.
		u.restarting = ok && u.restartGeneration == loads && r.mayRestart(u) && !u.Backlog.hasKind(kindLoss) && time.Since(granted) < permitLifetime
		ok, began = u.restarting, u.seen
		if ok {
			u.OpenRestart = &openRestart{Began: r.readClock()}
		}
	})
	if !ok {
		return
	}

	err := r.restartUnit(ctx, u, before, began)
	r.update(func() {
		u.restarting = false
		u.permitWait = permitWait{}
		if err != nil && ctx.Err() == nil {
			r.failRestart(u, err)
		}
	})
}

// prepareRestart queries the status of u. ok is true if the unit needs a restart and is ready for it,
// so that only the master's permission is missing.
func (r *Reloader) prepareRestart(ctx context.Context, u *unit) (status system.UnitStatus, ok bool) {
	status, err := r.inspectUnit(ctx, u)
	r.update(func() {
		if err == nil {
			err = findObstacle(u, status)
		}

		switch {
		case !u.Backlog.hasKind(kindRestart) || ctx.Err() != nil:
		case err != nil:
			r.failRestart(u, err)
		case status.State != system.UnitActive || status.Busy:
			r.awaitJob(u)
		default:
			ok = true
		}
	})
	return status, ok
}

// findObstacle returns an error that says why u, which has the status s, cannot be restarted, or nil if
// it can.
func findObstacle(u *unit, s system.UnitStatus) error {
	switch lost := u.Backlog.listGrants(kindLoss); {
	case s.State == system.UnitAbsent:
		return describeAbsence(u.name, kindRestart)
	case s.State == system.UnitUnknown:
		return fmt.Errorf("systemd does not say whether %s runs", u.name)
	case len(lost) > 0:
		return cluster.Errorf(cluster.CodeConflict,
			"%s is not restarted, because the files of grant %s are gone, which it may need to start",
			u.name, strings.Join(lost, ", ")).
			WithHint("if it does not need them: systemctl restart %s", u.name)
	}
	return nil
}

// awaitJob postpones the restart of u while systemd is starting, stopping or reloading the unit. If
// that takes too long, it records the restart as failed.
func (r *Reloader) awaitJob(u *unit) {
	if u.permitWait.busySince.IsZero() {
		u.permitWait.busySince = time.Now()
	}
	if time.Since(u.permitWait.busySince) >= commandTimeout {
		r.failRestart(u, fmt.Errorf("a start, stop or reload of %s does not finish", u.name))
		return
	}
	u.awaitPermit("it waits for a start, stop or reload that is under way", false)
}

func (r *Reloader) failRestart(u *unit, err error) {
	if !u.Backlog.hasKind(kindRestart) {
		return
	}
	r.noteProblem(u, &u.restart, err)
	if u.restart.manual {
		u.restart.postpone(maxPause)
	} else {
		u.restart.postpone(recheckInterval)
	}
}

// restartUnit restarts u, and checks that the unit really was restarted. The parameters before and
// began are the unit's status before the restart, and the time at which that status was queried.
// Changes older than that time are removed from the unit's backlog.
//
// Afterwards the restart still counts as in progress, normally until watchUnit sees that the unit
// works; see isRestarting.
func (r *Reloader) restartUnit(ctx context.Context, u *unit, before system.UnitStatus, began time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	r.cfg.Log.Info("A unit is restarted, because its files have changed", zap.String("unit", u.name))
	if err := r.cfg.Manager.ResetUnit(ctx, u.name); err != nil {
		// Restart anyway, because a unit is rarely close to systemd's start limit.
		r.cfg.Log.Warn("The start limit of a unit cannot be reset", zap.String("unit", u.name), zap.Error(err))
	}
	if err := r.touchUnit(u, kindRestart, func() error { return r.cfg.Manager.RestartUnit(ctx, u.name) }); err != nil {
		// Refresh the status, so that a unit that the restart has killed is reported as dead.
		_, _ = r.inspectUnit(ctx, u)
		return err
	}

	after, err := r.inspectUnit(ctx, u)
	if err != nil {
		return err
	}
	if after.State == system.UnitActive && after.Started != 0 && after.Started == before.Started {
		return fmt.Errorf("systemctl try-restart %s has not restarted it", u.name)
	}

	r.update(func() { r.dropChanges(u, func(c change) bool { return c.At < began }) })
	return nil
}
