package masterd

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestAnchorIsKeptForEver: a join token must work after many other
// changes, so it pins a map that no candidate forgets.
func TestAnchorIsKeptForEver(t *testing.T) {
	lab := statetest.New(t)
	first := lab.S.Head()
	held := &candmap.Verified{Map: lab.S.HeadMap(), Hash: first.Hash}
	if got := anchor(lab.S, held); got != first.Hash {
		t.Errorf("of a new cluster it is %s", got.Short())
	}
	for i := range 2 * state.ChainRecent {
		lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60 + i))}})
	}
	held = &candmap.Verified{Map: lab.S.HeadMap(), Hash: lab.S.Head().Hash}
	if got := anchor(lab.S, held); got != first.Hash {
		t.Errorf("after changes that concern no authority it is %s", got.Short())
	}
	for i := 2; i <= 3; i++ {
		lab.Add(i)
		lab.Promote(i)
	}
	before := &candmap.Verified{Map: lab.S.HeadMap(), Hash: lab.S.Head().Hash}
	lab.Do(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1), statetest.ID(2), statetest.ID(3)}})
	changed := lab.S.Head()
	if got := anchor(lab.S, before); got != first.Hash {
		t.Errorf("a map that is committed and not published is pinned: %s", got.Short())
	}
	held = &candmap.Verified{Map: lab.S.HeadMap(), Hash: changed.Hash}
	if got := anchor(lab.S, held); got != changed.Hash {
		t.Errorf("after a change of voters it is %s", got.Short())
	}
	if _, ok := lab.S.Entry(cluster.Version{Epoch: 1, Version: 1}); !ok {
		t.Error("the first map is forgotten")
	}
}

// TestDoors: the master comes first, it alone admits.
func TestDoors(t *testing.T) {
	m := candmaptest.Map(3)
	candmaptest.SetVoters(m, 1, 2, 3, 4, 5)
	got := listJoinAddresses(&candmap.Verified{Map: m})
	var want []netip.AddrPort
	for _, n := range []int{3, 1, 2} {
		want = append(want, netip.AddrPortFrom(candmaptest.Addr(n), 1812))
	}
	if !slices.Equal(got, want) {
		t.Errorf("doors %v, want %v", got, want)
	}
}

// TestStringPinsNoReplacedMap: candidates that never held a replaced map could not prove it to a new
// node.
func TestStringPinsNoReplacedMap(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
	for _, i := range []int{2, 3} {
		l.Add(i)
		l.Promote(i)
	}
	first := l.S.Chain[0].Hash
	l.Now = l.Now.Add(time.Hour)
	l.Do(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1), statetest.ID(2), statetest.ID(3)}})
	if got := anchor(l.S, &candmap.Verified{Map: l.S.HeadMap()}); got != l.S.Head().Hash {
		t.Fatalf("it pins %s, not the newest change of the authority", got.Short())
	}
	l.Now = l.Now.Add(-time.Hour)
	l.Do(state.KindSetMaster, state.SetMaster{Node: statetest.ID(1), Anew: true})
	if got := anchor(l.S, &candmap.Verified{Map: l.S.HeadMap()}); got != first {
		t.Errorf("it pins %s, want %s", got.Short(), first.Short())
	}
}
