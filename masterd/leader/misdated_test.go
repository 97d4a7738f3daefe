package leader

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// misdatedLab has two maps that are dated an hour ahead, at this feature level.
func misdatedLab(t *testing.T, level int) *statetest.Lab {
	t.Helper()
	lab := labOf(t, 2, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	lab.Now = lab.Now.Add(time.Hour)
	for _, lease := range []uint32{60, 90} {
		lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(lease)}})
	}
	lab.Now = lab.Now.Add(-time.Hour)
	return lab
}

// TestMapFromTheFutureIsReplaced: a master with a wrong clock committed maps that no voter signs
// before their time, and died. The next one goes on with a map of the present.
func TestMapFromTheFutureIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := misdatedLab(t, state.LevelLeaders)
		wrong := lab.S.Head()
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		held := r.l.getPublishedMap()
		if held.Version != wrong.Version.Version+1 || held.Issued.After(r.l.now()) {
			t.Fatalf("it holds map %s of %s, at %s", held.At(), held.Issued, r.l.now())
		}
		if held.LeaseSeconds != 90 {
			t.Error("what the replaced map changed is lost")
		}
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if r.l.getPublishedMap().At() != held.At() {
			t.Errorf("it made map %s without a reason", r.l.getPublishedMap().At())
		}
		late := rpc.SignRequest{PayloadType: candmap.TypeOfMap(wrong.Payload), Version: wrong.Version, Hash: wrong.Hash, Term: r.l.cfg.Raft.Term()}
		if _, err := r.signer.Sign(t.Context(), statetest.ID(1), late); err == nil {
			t.Error("the replaced map is signed when its time has come")
		}
	})
}

// leadWithNodeAhead starts a master whose node 2 says that it has heard a time in the future, for as
// long as isAhead is true of the version of its map.
func leadWithNodeAhead(t *testing.T, isAhead func(version uint64) bool) *reign {
	t.Helper()
	lab := labOf(t, 2, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
	r := newReign(t, lab)
	r.world.up(members(1, 3)...)
	r.world.nodes[statetest.ID(2)].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
		m, err := candmap.DecodeMap(d.Maps[len(d.Maps)-1].Payload)
		if err != nil {
			return rpc.MapAck{}, err
		}
		ack := rpc.MapAck{Enforced: true, Version: m.At(), Fresh: true}
		if isAhead(m.Version) {
			ack.LeaseUntil = r.l.now().Add(time.Hour)
		}
		return ack, nil
	}
	r.lead()
	return r
}

// TestNodeCannotAskForMapsForEver: a node that says it heard a time in the future gets one map
// that ends this, and no more.
func TestNodeCannotAskForMapsForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isAhead atomic.Bool
		r := leadWithNodeAhead(t, func(uint64) bool { return isAhead.Load() })
		before := r.l.getPublishedMap()
		isAhead.Store(true)
		time.Sleep(3 * before.Lease())
		if maps := r.l.getPublishedMap().Version - before.Version; maps != 1 {
			t.Errorf("the master made %d maps", maps)
		}
	})
}

// TestNodeIsBelievedAgain: clocks can be wrong twice in one term.
func TestNodeIsBelievedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var misdated atomic.Uint64
		r := leadWithNodeAhead(t, func(version uint64) bool { return version == misdated.Load() })
		before := r.l.getPublishedMap()
		for range 2 {
			misdated.Store(r.l.getPublishedMap().Version)
			time.Sleep(2 * before.Lease())
		}
		if maps := r.l.getPublishedMap().Version - before.Version; maps != 2 {
			t.Errorf("the master made %d maps", maps)
		}
	})
}
