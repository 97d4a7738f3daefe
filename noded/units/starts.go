package units

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/slack"
	"rolekey/noded/system"
	"rolekey/rpc"
)

const (
	steadyTime   = 10 * time.Second // how long a unit must stay active for its restart to succeed
	recoveryTime = 30 * time.Second // how long a unit must stay active to recover from failing starts
	restartLimit = 2 * time.Minute  // timeout for a restarted unit to work; the master's is longer
	probeLimit   = 5 * time.Second  // timeout for checking that a unit's ports answer
)

// starts holds what noded has observed about the starts of a unit. The times are readings of the
// monotonic clock.
type starts struct {
	activated time.Duration // systemd's timestamp of the last start that was seen active
	since     time.Duration // since when the unit is known to have been active without a new start
	stopped   time.Duration // when the unit was last seen stopped
	// tolerated is the highest acceptable value of Status.Restarts, systemd's count of automatic
	// restarts. It allows for one crash after the unit has run stably.
	tolerated int
}

// openRestart describes a restart that is still in progress: the unit was restarted, but has not yet been
// seen to run steadily and answer on its ports. Nodes restart a service one at a time, and this node keeps
// its permit until then.
type openRestart struct {
	Began time.Duration `json:"began"` // monotonic time at which the restart began
	// Down is true if the unit has failed to start. The restart then stops counting as in progress.
	// Restarts on other nodes stay blocked, because the unit is reported as failed.
	Down bool `json:"down,omitempty"`
}

// measureUptime returns how long the unit had been active when systemd was last queried, or 0 if it was
// not active. It measures to the beginning of the query, so that a slow answer does not inflate the
// result.
func (u *unit) measureUptime() time.Duration {
	if u.status.State != system.UnitActive {
		return 0
	}
	return u.seen - u.starts.since
}

// noteStarts works out from u's latest status whether the unit's starts keep failing, and updates
// u.Failing and u.OpenRestart accordingly.
func (r *Reloader) noteStarts(u *unit) {
	s := u.status
	now := r.readClock()
	switch at := max(s.Started, s.Activated); {
	case s.State == system.UnitUnknown:
		return
	case s.State == system.UnitStopped:
		u.starts.stopped = u.seen
	case s.State == system.UnitActive && (at != u.starts.activated || u.starts.since == 0):
		u.starts.activated = at
		u.starts.since = min(cmp.Or(at, now), now)
	}

	switch isOff := s.State == system.UnitAbsent || (s.State == system.UnitStopped && !s.Failed); {
	case isOff && !u.restarting:
		u.Failing = false
		u.OpenRestart = nil
	case u.measureUptime() >= recoveryTime:
		u.Failing = false
		u.starts.tolerated = s.Restarts + 1
	case s.Stopping:
	case s.Restarts == 0 && !s.Failed:
		u.starts.tolerated = 0
	case s.Restarts > u.starts.tolerated && !u.Failing:
		u.Failing = true
		r.cfg.Log.Error("The starts of a unit keep failing", zap.String("unit", u.name))
	}

	switch {
	case u.OpenRestart == nil:
	case u.restarting && !s.Failed: // s.Restarts may still refer to the previous process
	case s.Failed, u.Failing && s.Restarts > 0:
		u.OpenRestart.Down = true
	case u.OpenRestart.Down && !u.Failing:
		// The failed unit has started again. Treat the restart as in progress until the unit is seen to
		// work.
		u.OpenRestart = &openRestart{Began: now}
	}
}

func (r *Reloader) isRestartOverdue(u *unit) bool {
	return u.OpenRestart != nil && !u.OpenRestart.Down && r.readClock()-u.OpenRestart.Began >= restartLimit
}

// isRestarting reports whether a restart of u is in progress. It is in progress until the unit is seen to
// work, the unit fails, or restartLimit has passed.
func (r *Reloader) isRestarting(u *unit) bool {
	return u.OpenRestart != nil && !u.OpenRestart.Down && !r.isRestartOverdue(u)
}

// findFailure detects two failures that systemd's state of the unit does not show: the unit's starts
// keep failing, or the unit was not seen to work within restartLimit of a restart. It returns "" if
// neither applies.
func (r *Reloader) findFailure(u *unit) rpc.ServiceFailure {
	switch {
	case u.Failing && !u.status.StartLimit:
		return rpc.FailureStarts
	case r.isRestartOverdue(u):
		return rpc.FailureTurn
	}
	return ""
}

// endRestartIfServing marks the restart of u as finished if the unit works, even after an earlier failure.
// The unit must have been active for steadyTime, and must answer on the ports that its grants specify.
func (r *Reloader) endRestartIfServing(ctx context.Context, u *unit) {
	isSteady := func() bool { return !u.restarting && !u.status.Busy && u.measureUptime() >= steadyTime }
	var permit *openRestart
	var ports []ProbeTarget
	r.update(func() {
		if isSteady() {
			permit = u.OpenRestart
			ports = r.listPorts(u)
		}
	})

	if permit == nil || !r.probePorts(ctx, ports) {
		return
	}
	if len(ports) > 0 {
		// The unit may have stopped during the probe, so query it again. After an error its state is
		// unknown, and isSteady is false.
		_, _ = r.inspectUnit(ctx, u)
	}

	r.update(func() {
		if u.OpenRestart == permit && isSteady() {
			r.endRestart(u)
		}
	})
}

// endRestart marks the restart of u as finished. If the unit's files changed again during the restart, it
// sets u.Since to the time of that change.
//
// The master identifies a restart by u.Since. So the new value keeps the master's permission, and any
// override by an administrator, from carrying over to the next restart.
func (r *Reloader) endRestart(u *unit) {
	first := slices.IndexFunc(u.Backlog, func(c change) bool { return c.Kind == kindRestart || c.Kind == kindReload })
	if first >= 0 && u.Backlog[first].At > u.OpenRestart.Began {
		u.Since = r.cfg.Now().UTC().Add(u.Backlog[first].At - r.readClock())
	}
	u.OpenRestart = nil
}

func (r *Reloader) listPorts(u *unit) (ports []ProbeTarget) {
	for _, g := range r.grants {
		if g.Unit == u.name && g.Changed != noFiles && g.Check != (ProbeTarget{}) {
			ports = append(ports, g.Check)
		}
	}
	return ports
}

// probePorts reports whether all ports answer.
func (r *Reloader) probePorts(ctx context.Context, ports []ProbeTarget) bool {
	ctx, cancel := slack.WithTimeout(ctx, probeLimit)
	defer cancel()
	return !slices.ContainsFunc(ports, func(port ProbeTarget) bool {
		result, _ := r.cfg.probe(ctx, port) // the status report makes its own probe, and shows the error
		return !result.Answered
	})
}
