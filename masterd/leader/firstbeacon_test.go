package leader

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"rolekey/candmap"
	"rolekey/cluster"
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
