package peers

import (
	"testing"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state/statetest"
)

// Nothing is sent to who is evicted: its answers could depose this leader.
func TestEvictedHearsNothing(t *testing.T) {
	p := &Peers{Config: Config{Evicted: func() []cluster.NodeID { return []cluster.NodeID{statetest.ID(1)} }}}
	_, err := p.Send(t.Context(), consensus.ServerID(statetest.ID(1), 1), consensus.MessageRequestVote, nil)
	if cluster.CodeOf(err) != cluster.CodeEvicted {
		t.Error(err)
	}
}

// newPeersOfThree returns the peers of node 1 under a map with the voters 1 to 3.
func newPeersOfThree(t *testing.T, evicted ...cluster.NodeID) *Peers {
	t.Helper()
	keeper, err := candmap.NewKeeper(candmap.KeeperConfig{Cluster: ct.Cluster, Store: candmap.NewMemStore(), Clocks: ct.NewClock().Now})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ct.Install(t.Context(), keeper, ct.Seal(ct.Map(1, 2, 3), 1, 2, 3), nil); err != nil {
		t.Fatal(err)
	}
	return New(Config{Self: ct.NodeID(1), Keeper: keeper, Evicted: func() []cluster.NodeID { return evicted }, Log: zap.NewNop()})
}

func TestOnlyVotersDeposeTheLeader(t *testing.T) {
	hooks := newPeersOfThree(t, ct.NodeID(3)).Hooks()
	for name, c := range map[string]struct {
		node        int
		incarnation uint64
		want        bool
	}{
		"a voter":                        {2, 1, true},
		"another incarnation of a voter": {2, 2, false},
		"an evicted voter":               {3, 1, false},
		"no candidate":                   {4, 1, false},
	} {
		if got := hooks.MayDepose(consensus.ServerID(ct.NodeID(c.node), c.incarnation)); got != c.want {
			t.Errorf("%s deposes the leader: %t, want %t", name, got, c.want)
		}
	}
}
