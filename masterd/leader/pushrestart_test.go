package leader

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/rpc"
)

// A noded that was stopped for a moment has refused some connections. The first map after its start
// counts it. If the machine falls silent instead, only one map waits for it.
func TestPushAwaitsARestartedNoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids, world := nodeIDs(1), newNodeds()
		env, at := theMap()
		p := fakePusher(world)
		defer p.drainDeliveries()
		deliver := func() Outcome { return p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil) }
		refuse := func() {
			world.nodes[ids[0]] = &nodedTwin{answer: func(rpc.MapDelivery) (rpc.MapAck, error) { return rpc.MapAck{}, syscall.ECONNREFUSED }}
			for range givenUpAfter {
				deliver()
			}
		}
		refuse()
		world.up(ids...)
		if o := deliver(); len(o.missed) > 0 {
			t.Error("the restarted noded was not awaited")
		}
		synctest.Wait()
		refuse()
		delete(world.nodes, ids[0])
		began := time.Now()
		deliver()
		deliver()
		if took := time.Since(began); took != pushTimeout {
			t.Errorf("two maps waited %s for a silent machine, want %s", took, pushTimeout)
		}
	})
}
