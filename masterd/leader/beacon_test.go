package leader

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// lateVoter refuses the first beacons that it is asked to sign.
type lateVoter struct {
	Nodes
	code     cluster.Code
	refusals int32
	asked    atomic.Int32
}

func (v *lateVoter) Sign(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	if v.asked.Add(1) <= v.refusals {
		return nil, cluster.Errorf(v.code, "not signed")
	}
	return v.Nodes.Sign(ctx, voter, req)
}

// TestTermBeginsWithLateVoter: a new master asks a voter again that has not applied the newest map
// yet, but not for ever, and no voter that has another reason.
func TestTermBeginsWithLateVoter(t *testing.T) {
	for name, c := range map[string]struct {
		voter *lateVoter
		asked int32
		want  cluster.Code
	}{
		"it applies the map":  {&lateVoter{code: cluster.CodeNotFound, refusals: 3}, 4, ""},
		"it never does":       {&lateVoter{code: cluster.CodeNotFound, refusals: 1000}, 1 + firstBeaconRetries, cluster.CodeNoQuorum},
		"its clock disagrees": {&lateVoter{code: cluster.CodeBadFormat, refusals: 3}, 1, cluster.CodeNoQuorum},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newReign(t, labOf(t, 2, 120))
			r.world.up(members(1, 3)...)
			r.l.term = t.Context()
			defer r.l.push.drainDeliveries()
			if err := r.l.beginTerm(t.Context()); err != nil { // it publishes the lab's maps
				t.Fatal(err)
			}
			next := r.l.cfg
			c.voter.Nodes, next.Nodes = next.Nodes, c.voter
			l := New(next)
			l.term = t.Context()
			defer l.push.drainDeliveries()
			if err := l.beginTerm(t.Context()); cluster.CodeOf(err) != c.want || c.voter.asked.Load() != c.asked {
				t.Errorf("%s: asked %d times: %v; want %d times and %q", name, c.voter.asked.Load(), err, c.asked, c.want)
			}
		})
	}
}

// TestBeaconsKeepHealthyNodesFresh although others never answer: the next
// beacon does not wait for them.
func TestBeaconsKeepHealthyNodesFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 3 * time.Second
		r := newReign(t, labOf(t, 4, uint32(lease/time.Second)))
		r.world.up(members(1, 2)...)
		r.lead()
		var worst time.Duration
		last, seen := time.Now(), 0
		for range 3000 {
			time.Sleep(10 * time.Millisecond)
			r.world.mu.Lock()
			n := r.world.nodes[statetest.ID(2)].beacons
			r.world.mu.Unlock()
			if n > seen {
				seen, last = n, time.Now()
			}
			worst = max(worst, time.Since(last))
		}
		if worst > lease/2 {
			t.Errorf("%s passed between two beacons, the lease is %s", worst, lease)
		}
	})
}

// TestShorterLease: beacons come in time from the first one on, and the master
// stays in office.
func TestShorterLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 1, 120))
		r.world.up(members(1, 2)...)
		r.lead()
		time.Sleep(30 * time.Second)
		for _, seconds := range []uint32{3, 2} {
			_, _, err := r.l.Change(t.Context(), state.KindParamsChange,
				state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: &seconds}}, state.Meta{Actor: "test"})
			if err != nil {
				t.Fatalf("a lease of %d s: %v", seconds, err)
			}
		}
		heard := func() int {
			r.world.mu.Lock()
			defer r.world.mu.Unlock()
			return r.world.nodes[statetest.ID(2)].beacons
		}
		before := heard()
		time.Sleep(time.Second)
		if heard() == before {
			t.Error("no beacon within half of the new lease")
		}
	})
}
