package masterd

import (
	"context"
	"sync"
	"testing"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/bootstrap/bootstraptest"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// idle is a daemon on which changes have no effect.
type idle struct{}

func (idle) Revoke(context.Context, *candmap.View, *candmap.View) {}
func (idle) Apply(context.Context, *candmap.View) error           { return nil }
func (idle) EvictionsChanged()                                    {}
func (idle) ClusterCAsChanged()                                   {}
func (idle) ViewTaken(*membership)                                {}

func follower() *membershipFollower {
	return newMembershipFollower(membershipConfig{Daemon: idle{}, Clocks: candmap.SystemClocks, Log: zap.NewNop()})
}

// TestTakeAtOnce: at a start noded tells and masterd asks at the same time.
// A second standing would end the life that began with the first.
func TestTakeAtOnce(t *testing.T) {
	for range 20 {
		f, v := follower(), bootstraptest.View(t, bootstraptest.Layout(t))
		var mu sync.Mutex
		seen := map[*membership]bool{}
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				if err := f.Take(t.Context(), v); err != nil {
					t.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				seen[f.Node()] = true
			})
		}
		all.Wait()
		if len(seen) != 1 {
			t.Fatalf("%d standings were made of one view", len(seen))
		}
	}
}

// TestTakeRefusesWhatDoesNotVerify although noded is believed to have
// verified it: a mistake must not become a standing.
func TestTakeRefusesWhatDoesNotVerify(t *testing.T) {
	for name, spoil := range map[string]func(v *rpc.LocalViewReply){
		"no signature":    func(v *rpc.LocalViewReply) { v.Map.Signatures = nil },
		"another payload": func(v *rpc.LocalViewReply) { v.Map.Payload = append([]byte{' '}, v.Map.Payload...) },
		"another cluster": func(v *rpc.LocalViewReply) { v.Cluster = statetest.ID(0xc2) },
		"no CA":           func(v *rpc.LocalViewReply) { v.CA = nil },
		"a beacon as map": func(v *rpc.LocalViewReply) { v.Map.PayloadType = candmap.BeaconType },
	} {
		f, v := follower(), bootstraptest.View(t, bootstraptest.Layout(t))
		spoil(v)
		if err := f.Take(t.Context(), v); err == nil || f.Node() != nil {
			t.Errorf("%s: it was taken: %v", name, err)
		}
	}
}

// TestTakeWhatRootVouchedFor: noded has followed a map that the voters known here did not sign, because
// local root vouched for it. A whole view of it counts, news of it do not.
func TestTakeWhatRootVouchedFor(t *testing.T) {
	f, v := follower(), bootstraptest.View(t, bootstraptest.Layout(t))
	first := candmaptest.Map(1, 2, 3)
	v.Cluster, v.Map, v.Docs = first.Cluster, candmaptest.Seal(first, 1, 2), nil
	if err := f.Take(t.Context(), v); err != nil {
		t.Fatal(err)
	}
	other := candmaptest.Next(candmaptest.Next(first))
	candmaptest.SetVoters(other, 4, 5)
	v.Map = candmaptest.Seal(other, 4, 5)
	if err := f.Take(t.Context(), v); cluster.CodeOf(err) != cluster.CodeBadSignature {
		t.Errorf("news: %v", err)
	}
	v.Whole = true
	if err := f.Take(t.Context(), v); err != nil || f.Node().Keeper.View().At() != other.At() {
		t.Errorf("a whole view: %v", err)
	}
}
