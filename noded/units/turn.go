package units

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/rpc"
)

const (
	askLimit    = 10 * time.Second       // of one request for a turn
	turnLife    = 10 * time.Second       // within which a turn must be used
	askPause    = 500 * time.Millisecond // between requests, at first
	maxAskPause = 5 * time.Second
	silenceTime = 30 * time.Second // without an answer, until there may be no master; twice that for the last node
)

// turnWait says how a restart waits.
type turnWait struct {
	since       time.Time
	silentSince time.Time // no master has answered; zero: the last request had an answer
	busySince   time.Time // systemd has run a job for the unit; zero: it does not
	reason      string
	blocked     bool
}

// awaitTurn notes that a restart waits, which is no failure. The pauses grow with the wait.
func (u *unit) awaitTurn(reason string, blocked bool) {
	if u.turn.since.IsZero() {
		u.turn.since = time.Now()
	}
	u.turn.reason, u.turn.blocked = reason, blocked
	u.restart.failures = 0
	u.restart.next = time.Now().Add(min(max(time.Since(u.turn.since)/30, askPause), maxAskPause))
}

// obtainTurn asks the master once, and reports whether a unit may be restarted.
func (r *Reloader) obtainTurn(ctx context.Context, u *unit) (ok bool) {
	request := rpc.RestartTurnRequest{Unit: u.name}
	r.update(func() {
		request.Urgent = u.Backlog.isUrgent(r.cfg.Now())
		u.turn.busySince = time.Time{}
	})
	asking, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	reply, err := r.cfg.AskTurn(asking, request)
	place := r.cfg.Place()
	r.update(func() {
		switch {
		case ctx.Err() != nil || !u.Backlog.hasKind(kindRestart):
		case err != nil && cluster.CodeOf(err) != cluster.CodeForbidden:
			ok = r.endureSilence(u, place, err)
		default:
			ok = u.acceptAnswer(reply, err)
		}
	})
	return ok
}

func (u *unit) acceptAnswer(reply rpc.RestartTurnReply, refusal error) (granted bool) {
	u.turn.silentSince = time.Time{}
	switch {
	case refusal != nil:
		u.awaitTurn("the master gives it no turn: "+safetext.Text(refusal.Error()), false)
	case !reply.Granted:
		u.awaitTurn(cmp.Or(safetext.Text(reply.Reason), "it waits for its turn"), reply.Blocked)
	}
	return refusal == nil && reply.Granted
}

// endureSilence notes that no master has answered, and reports whether the restart can wait no longer.
func (r *Reloader) endureSilence(u *unit, place float64, err error) (restart bool) {
	if u.turn.silentSince.IsZero() {
		u.turn.silentSince = time.Now()
	}
	if time.Since(u.turn.silentSince) >= time.Duration(float64(silenceTime)*(1+place)) && u.Backlog.isLastChance(r.cfg.Now(), place) {
		r.cfg.Log.Warn("No master gives a turn, and the certificate that a unit has loaded is about to expire", zap.String("unit", u.name))
		return true
	}
	u.awaitTurn("it waits for its turn, and no master answers: "+safetext.Text(err.Error()), false)
	return false
}
