package units

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/slack"
	"rolekey/internal/unitctl"
	"rolekey/noded/internal/handshake"
	"rolekey/rpc"
)

const (
	steadyTime   = 10 * time.Second // that one start must last to end a turn
	recoveryTime = 30 * time.Second // that one start must last after starts that failed
	turnLimit    = 2 * time.Minute  // after which a turn has failed; the master waits longer
	probeLimit   = 5 * time.Second  // for the ports of a unit to answer
)

// starts is what was seen of the starts of a unit. The times are by the monotonic clock.
type starts struct {
	activated time.Duration // as systemd dates the last start that was seen active
	since     time.Duration // from when that start is known to have been active
	stopped   time.Duration // when the unit was last seen stopped
	tolerated int           // the Status.Restarts that one crash after a lasting start explains
}

// openTurn is a restart after which the unit has not been seen to serve.
type openTurn struct {
	Began time.Duration `json:"began"`          // by the monotonic clock
	Down  bool          `json:"down,omitempty"` // a start has failed, so the unit blocks other nodes by its state
}

// measureUptime returns how long the present start had been active when systemd was asked, so a late
// answer adds nothing.
func (u *unit) measureUptime() time.Duration {
	if u.status.State != unitctl.Active {
		return 0
	}
	return u.seen - u.starts.since
}

// noteStarts finds out whether the starts of a unit keep failing.
func (r *Reloader) noteStarts(u *unit) {
	s := u.status
	now := r.readClock()
	switch at := max(s.Started, s.Activated); {
	case s.State == unitctl.Unknown:
		return
	case s.State == unitctl.Stopped:
		u.starts.stopped = u.seen
	case s.State == unitctl.Active && (at != u.starts.activated || u.starts.since == 0):
		u.starts.activated = at
		u.starts.since = min(cmp.Or(at, now), now)
	}

	switch isOff := s.State == unitctl.Absent || (s.State == unitctl.Stopped && !s.Failed); {
	case isOff && !u.restarting:
		u.Failing = false
		u.Turn = nil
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
	case u.Turn == nil:
	case u.restarting && !s.Failed: // the count may be that of the former process
	case s.Failed, u.Failing && s.Restarts > 0:
		u.Turn.Down = true
	case u.Turn.Down && !u.Failing: // it has started again, and has yet to serve
		u.Turn = &openTurn{Began: now}
	}
}

func (r *Reloader) isTurnOverdue(u *unit) bool {
	return u.Turn != nil && !u.Turn.Down && r.readClock()-u.Turn.Began >= turnLimit
}

// isInTurn reports whether a unit has a turn that has neither ended nor failed.
func (r *Reloader) isInTurn(u *unit) bool {
	return u.Turn != nil && !u.Turn.Down && !r.isTurnOverdue(u)
}

// findFailure returns "" for a unit whose state in systemd says all.
func (r *Reloader) findFailure(u *unit) rpc.ServiceFailure {
	switch {
	case u.Failing && !u.status.StartLimit:
		return rpc.FailureStarts
	case r.isTurnOverdue(u):
		return rpc.FailureTurn
	}
	return ""
}

// endTurnIfServing ends a turn, also one that has failed, if one start has lasted and the ports answer.
func (r *Reloader) endTurnIfServing(ctx context.Context, u *unit) {
	isSteady := func() bool { return !u.restarting && !u.status.Busy && u.measureUptime() >= steadyTime }
	var turn *openTurn
	var ports []handshake.Target
	r.update(func() {
		if isSteady() {
			turn = u.Turn
			ports = r.listPorts(u)
		}
	})
	if turn == nil || !r.probePorts(ctx, ports) {
		return
	}
	if len(ports) > 0 {
		_, _ = r.inspectUnit(ctx, u) // it may have ended meanwhile; without an answer, it is not steady
	}
	r.update(func() {
		if u.Turn == turn && isSteady() {
			r.endTurn(u)
		}
	})
}

// endTurn dates a restart anew that became due during the turn. The master tells restarts apart by that
// time, so neither the turn nor root's override covers the next one.
func (r *Reloader) endTurn(u *unit) {
	first := slices.IndexFunc(u.Backlog, func(c change) bool { return c.Kind == kindRestart || c.Kind == kindReload })
	if first >= 0 && u.Backlog[first].At > u.Turn.Began {
		u.Since = r.cfg.Now().UTC().Add(u.Backlog[first].At - r.readClock())
	}
	u.Turn = nil
}

func (r *Reloader) listPorts(u *unit) (ports []handshake.Target) {
	for _, g := range r.grants {
		if g.Unit == u.name && g.Changed != noFiles && g.Check != (handshake.Target{}) {
			ports = append(ports, g.Check)
		}
	}
	return ports
}

// probePorts reports whether all ports answer.
func (r *Reloader) probePorts(ctx context.Context, ports []handshake.Target) bool {
	ctx, cancel := slack.WithTimeout(ctx, probeLimit)
	defer cancel()
	return !slices.ContainsFunc(ports, func(port handshake.Target) bool {
		result, _ := r.cfg.probe(ctx, port) // the report's own handshake tells the error
		return !result.Answered
	})
}
