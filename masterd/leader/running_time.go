package leader

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap/clocks"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// maxUnstored is how much of the cluster's running time may accumulate before it is committed, and so
// the most that is lost when a term ends.
const maxUnstored = 10 * time.Minute

// runningClock measures the cluster's total running time during one term, by counting on from the total
// stored in the replicated state.
type runningClock struct {
	start sync.Once
	base  time.Duration // the total in the state when the measurement began
	began time.Time     // when the measurement began, with a monotonic reading
}

// readTotal returns the cluster's total running time, or 0 below feature level clocks.Level, whose commands
// lack it. s must include all log entries of earlier terms.
func (c *runningClock) readTotal(s *state.State) time.Duration {
	if s.FeatureLevel < clocks.Level {
		return 0
	}
	c.start.Do(func() {
		c.base = s.Running.Total
		c.began = time.Now()
	})
	return c.base + time.Since(c.began).Truncate(time.Millisecond) + time.Millisecond
}

// isTickDue reports whether the running time should be committed, because the part not yet stored in s
// exceeds maxUnstored or half of this term's duration. The second condition ensures that short terms
// also add to the total.
func (c *runningClock) isTickDue(s *state.State) bool {
	total := c.readTotal(s)
	return total-s.Running.Total > min((total-c.base)/2, maxUnstored)
}

// commitTick commits a state.Tick if one is needed. The tick stores the cluster's running time, and
// causes certificate revocation lists that are dated in the future to be replaced. Only a cluster with
// service CAs, dormant or in use, needs either.
func (l *Leader) commitTick(ctx context.Context) {
	st := l.cfg.Raft.State()
	if len(rotation.ListAuthorities(st))+len(st.Grants.ListDormant()) == 0 {
		return
	}

	isMisdated := st.HasMisdatedList(l.now())
	if !isMisdated && !l.running.isTickDue(st) {
		return
	}

	_, _, err := l.Change(ctx, state.KindTick, state.Tick{}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	switch {
	case err != nil:
		l.cfg.Log.Debug("the running time is not stored yet", zap.Error(err))
	case isMisdated:
		l.cfg.Log.Warn("a revocation list was dated ahead of this clock; a new list replaces it")
	}
}
