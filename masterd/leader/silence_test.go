package leader

import (
	"testing"
	"testing/synctest"

	"rolekey/candmap"
	"rolekey/masterd/state/statetest"
)

// TestTermBeginsWithBeaconAfterSilence: the voters may change as soon as the master is ready. After a long
// outage, all nodes and the master's own keeper must have heard a beacon by then.
func TestTermBeginsWithBeaconAfterSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 3, 120))
		r.world.up(members(1, 4)...)
		r.began = r.began.Add(-2 * candmap.TrustPeriod) // a sleep would run millions of raft's timers
		r.l.term = t.Context()
		defer r.l.push.drainDeliveries()
		if err := r.l.beginTerm(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !r.l.cfg.Keeper.Fresh() {
			t.Error("the master's keeper has heard no beacon")
		}
		r.world.mu.Lock()
		defer r.world.mu.Unlock()
		for i := 1; i <= 4; i++ {
			if r.world.nodes[statetest.ID(i)].beacons == 0 {
				t.Errorf("node %d has heard no beacon", i)
			}
		}
	})
}
