package verify

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestMapThatIsBeingPublished: a committed map that is being published is not an error.
func TestMapThatIsBeingPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60))}})
		looks := 0
		f.looked = func() {
			if looks++; looks == 3 {
				f.publish()
			}
		}
		if ok, got := f.run(); !ok || len(got) > 0 {
			t.Errorf("report %q", got)
		}
	})
}

// TestNodeThatJustStarted: gossip hears of a started node a moment later, which is no fault.
func TestNodeThatJustStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		heard := time.Now().Add(time.Second)
		f.telling = func(node cluster.NodeID, facts *rpc.NodeFacts) {
			if node == statetest.ID(1) && time.Now().Before(heard) {
				facts.Unreached = []cluster.NodeID{statetest.ID(4)}
			}
		}
		if ok, got := f.run(); !ok || len(got) > 0 {
			t.Errorf("report %q", got)
		}
	})
}
