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
	askLimit       = 10 * time.Second       // timeout for asking the master for a restart permit
	permitLifetime = 10 * time.Second       // how long the master's permission for a restart stays usable
	askPause       = 500 * time.Millisecond // initial interval between requests for a restart permit
	maxAskPause    = 5 * time.Second

	// silenceTime is how long requests for a restart permit must go unanswered before the node assumes
	// that there is no master. It grows with Config.Place, up to twice this value.
	silenceTime = 30 * time.Second
)

// permitWait records since when, and why, the restart of a unit has been waiting.
type permitWait struct {
	since       time.Time
	silentSince time.Time // since when no master has answered; zero if the last request was answered
	busySince   time.Time // since when systemd has been running a job for the unit; zero if it is not
	reason      string
	blocked     bool
}

// awaitPermit records why u's restart has to wait, and schedules the next attempt. Waiting is not counted
// as a failure. The longer the wait has lasted, the longer the delay, up to maxAskPause.
func (u *unit) awaitPermit(reason string, blocked bool) {
	if u.permitWait.since.IsZero() {
		u.permitWait.since = time.Now()
	}
	u.permitWait.reason, u.permitWait.blocked = reason, blocked
	u.restart.failures = 0
	u.restart.next = time.Now().Add(min(max(time.Since(u.permitWait.since)/30, askPause), maxAskPause))
}

// obtainPermit asks the master once for a permit to restart u, and reports whether the restart may go
// ahead.
func (r *Reloader) obtainPermit(ctx context.Context, u *unit) (ok bool) {
	request := rpc.RestartTurnRequest{Unit: u.name}
	r.update(func() {
		request.Urgent = u.Backlog.isUrgent(r.cfg.Now())
		u.permitWait.busySince = time.Time{}
	})

	asking, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	reply, err := r.cfg.AskPermit(asking, request)
	place := r.cfg.Place()

	r.update(func() {
		switch {
		case ctx.Err() != nil || !u.Backlog.hasKind(kindRestart):
		case err != nil && cluster.CodeOf(err) != cluster.CodeForbidden:
			ok = r.handleNoMaster(u, place, err)
		default:
			ok = u.acceptAnswer(reply, err)
		}
	})
	return ok
}

func (u *unit) acceptAnswer(reply rpc.RestartTurnReply, refusal error) (granted bool) {
	u.permitWait.silentSince = time.Time{}
	switch {
	case refusal != nil:
		u.awaitPermit("the master gives it no turn: "+safetext.Text(refusal.Error()), false)
	case !reply.Granted:
		u.awaitPermit(cmp.Or(safetext.Text(reply.Reason), "it waits for its turn"), reply.Blocked)
	}
	return refusal == nil && reply.Granted
}

// handleNoMaster handles a request for a restart permit that no master answered. It returns true if u must
// be restarted anyway, because the master has been unresponsive for long enough and the unit's
// certificate is about to expire.
func (r *Reloader) handleNoMaster(u *unit, place float64, err error) (restart bool) {
	if u.permitWait.silentSince.IsZero() {
		u.permitWait.silentSince = time.Now()
	}
	if time.Since(u.permitWait.silentSince) >= time.Duration(float64(silenceTime)*(1+place)) && u.Backlog.isLastChance(r.cfg.Now(), place) {
		r.cfg.Log.Warn("No master gives a turn, and the certificate that a unit has loaded is about to expire", zap.String("unit", u.name))
		return true
	}
	u.awaitPermit("it waits for its turn, and no master answers: "+safetext.Text(err.Error()), false)
	return false
}
