package leader

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/clocks"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// maxUnstored is the most running time that the end of a term loses.
const maxUnstored = 10 * time.Minute

// runningClock continues the running time of the state during one term.
type runningClock struct {
	start sync.Once
	base  time.Duration // of the state, at began
	began time.Time     // with a monotonic reading
}

// readTotal returns the running time. The state must have all entries of earlier terms.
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

// isTickDue reports whether the state lacks half of this term, or maxUnstored. So short terms count, too.
func (c *runningClock) isTickDue(s *state.State) bool {
	total := c.readTotal(s)
	return total-s.Running.Total > min((total-c.base)/2, maxUnstored)
}

// commitTick stores the running time, and has revocation lists replaced that are dated ahead.
// Only a cluster with authorities for services needs either.
func (l *Leader) commitTick(ctx context.Context) {
	st := l.cfg.Raft.State()
	if st.FeatureLevel < clocks.Level || len(rotation.ListAuthorities(st)) == 0 {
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
