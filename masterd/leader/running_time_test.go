package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/masterd/state"
)

func TestEveryTermAddsRunningTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &state.State{FeatureLevel: clocks.Level}
		for _, term := range []time.Duration{time.Second, time.Hour, 5 * time.Second, time.Minute} {
			var c runningClock
			before, ticks := c.readTotal(s), 0
			for range term / reconcilePause {
				if time.Sleep(reconcilePause); c.isTickDue(s) {
					s.Running.Total, ticks = c.readTotal(s), ticks+1
				}
			}
			if got := s.Running.Total - before; got > term || got < max(term/2, term-maxUnstored) || ticks > 20 {
				t.Errorf("a term of %s stores %s by %d ticks", term, got, ticks)
			}
		}
	})
}
