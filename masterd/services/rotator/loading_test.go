package rotator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestPhaseOutlastsReloads: services confirm at once, and may load their files later. So each of
// the first two phases lasts for loadTime, and the authorities spend that time side by side.
func TestPhaseOutlastsReloads(t *testing.T) {
	for name, level := range levels {
		synctest.Test(t, func(t *testing.T) {
			w, began := newWorld(t, level, "b.service"), time.Now()
			confirmed := map[string]time.Time{}
			commit := func(ctx context.Context, step rotation.Change, command state.AuthoritiesChange) error {
				for _, a := range step.Authorities {
					cuts := step.Step == state.AuthoritiesSwitch || step.Step == state.AuthoritiesRetire
					if after := time.Since(confirmed[a]); cuts && after < loadTime {
						t.Errorf("%s: step %s of %s comes %v after the reloads", name, step.Step, a, after)
					}
					confirmed[a] = time.Now()
				}
				err := w.commit(ctx, step, command)
				for id := range w.machines {
					w.followAll(id)
				}
				return err
			}
			w.demote(statetest.ID(2))
			b := &background{Driver: w.driver, commit: commit, log: zap.NewNop()}
			for len(w.driver.Rotations()) > 0 {
				if time.Since(began) > 3*loadTime {
					t.Fatalf("%s: not finished: %v", name, w.driver.Rotations())
				}
				<-time.After(max(b.runRound(t.Context()), shortestPause))
			}
		})
	}
}
