package units

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/system"
)

const (
	attempts = 3 // maximum number of reloads in a row of a unit that is always busy
	// recheckInterval is the interval between checks of a unit that has died or failed. It also limits
	// the retry delay after a failed restart, and for a unit that cannot be reloaded.
	recheckInterval = 10 * time.Second
)

// reloadIfRunning reloads a unit unless the unit is stopped. The unit must read its files after this
// call began. But if a start or reload is already in progress, systemd merges the new reload into that
// job, and the files may have been read earlier. So a unit that was busy is reloaded again.
func reloadIfRunning(ctx context.Context, unit string, show func() system.UnitStatus, reload func() error) error {
	for range attempts {
		before := show()
		switch {
		case before.State == system.UnitAbsent:
			return describeAbsence(unit, kindReload)
		case before.IsIdle():
			return nil
		case before.CannotReload && !before.Busy:
			// A busy unit is not an error yet, because a start in progress may make the reload
			// unnecessary.
			return explainNoReload(unit, before)
		}

		switch err := reload(); {
		case err != nil && ctx.Err() == nil && show().IsIdle(): // the unit has stopped in the meantime
			return nil
		case err != nil || !before.Busy:
			return err
		}
	}
	return fmt.Errorf("%s is being started or reloaded all the time", unit)
}

// explainNoReload returns the error for a running unit that systemd cannot reload. systemd says that of
// every unit whose file it has not loaded, even if the file has an ExecReload.
func explainNoReload(unit string, status system.UnitStatus) error {
	switch status.BadLoadState {
	case "":
		return cluster.Errorf(cluster.CodeConflict, "%s cannot be reloaded, because it has no ExecReload", unit).
			WithHint("restart it, and write \"restart\" for \"reload\" in the grant; or add ExecReload with: systemctl edit %s", unit)
	case "masked":
		return cluster.Errorf(cluster.CodeConflict, "%s cannot be reloaded, because it is masked", unit).
			WithHint("if it is to keep running: systemctl unmask %s", unit)
	}
	return cluster.Errorf(cluster.CodeConflict, "%s cannot be reloaded, because its load state is %.40q", unit, status.BadLoadState).
		WithHint("to see why: systemctl status %s", unit)
}

func describeAbsence(unit string, key kind) error {
	return cluster.Errorf(cluster.CodeNotFound, "there is no unit %s on this machine", unit).
		WithHint("install the service, or correct %q in the grant", key)
}

// attemptReload reloads a unit once.
func (r *Reloader) attemptReload(ctx context.Context, u *unit) {
	var began time.Duration
	r.update(func() { began = r.readClock() })
	one, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	err := reloadIfRunning(one, u.name, func() system.UnitStatus {
		status, _ := r.inspectUnit(one, u) // if systemd does not answer, the reload reports why
		return status
	}, func() error { return r.reloadIfDue(one, u) })
	if err == nil || ctx.Err() == nil {
		// Record the result, unless noded's shutdown interrupted the reload. In that case it remains
		// due.
		r.update(func() { r.finishReload(u, began, err) })
	}
}

// reloadIfDue reloads a unit unless it was found to have started after the last change.
func (r *Reloader) reloadIfDue(ctx context.Context, u *unit) error {
	var due bool
	r.update(func() { due = u.Backlog.hasKind(kindReload) })
	if !due {
		return nil
	}
	return r.touchUnit(u, kindReload, func() error { return r.cfg.Reload(ctx, u.name) })
}

func (r *Reloader) finishReload(u *unit, began time.Duration, err error) {
	covered := func(c change) bool { return c.Kind == kindReload && c.At < began }
	switch {
	case err == nil:
		r.dropChanges(u, covered)
		for _, g := range r.selectWatched(u.name) {
			g.noteReload(began, r.readClock())
		}
	case !u.Backlog.hasKind(kindReload): // the unit has started in the meantime
	case slices.ContainsFunc(u.Backlog, func(c change) bool { return c.Kind == kindReload && !covered(c) }):
		// The files changed again during this reload, so retry at once, without a back-off.
		r.noteProblem(u, &u.reload, err)
	case u.reload.failures > 1 && r.named != nil && !r.named[u.name] && isPermanent(err):
		r.cfg.Log.Info("A unit that no grant reloads any more is forgotten", zap.String("unit", u.name))
		u.reload.reset()
		r.dropChanges(u, covered)
	case u.status.CannotReload:
		r.noteProblem(u, &u.reload, err)
		u.reload.postpone(recheckInterval)
	default:
		r.noteProblem(u, &u.reload, err)
		u.reload.postpone(maxPause)
	}
}
