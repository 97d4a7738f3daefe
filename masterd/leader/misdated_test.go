package leader

import (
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

// TestNodeCannotAskForMapsForEver: a node that says it heard a time in the future gets one map
// that ends this, and no more.
func TestNodeCannotAskForMapsForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		before := r.l.getPublishedMap().Version
		for range 5 {
			r.l.push.contacts.noteAnswer(statetest.ID(2), rpc.MapAck{Enforced: true, Version: r.l.getPublishedMap().At(), LeaseUntil: r.l.now().Add(1000 * time.Hour)}, r.l.now(), 0)
			time.Sleep(3 * reconcilePause)
		}
		if now := r.l.getPublishedMap().Version; now != before+1 {
			t.Errorf("the master made %d maps", now-before)
		}
	})
}

// TestNodeIsBelievedAgain: clocks can be wrong twice in one term.
func TestNodeIsBelievedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		before := r.l.getPublishedMap()
		for range 2 {
			r.l.push.contacts.noteAnswer(statetest.ID(2), rpc.MapAck{Enforced: true, Version: r.l.getPublishedMap().At(), LeaseUntil: r.l.now().Add(time.Hour)}, r.l.now(), 0)
			time.Sleep(before.Lease() + 5*reconcilePause)
		}
		if maps := r.l.getPublishedMap().Version - before.Version; maps != 2 {
			t.Errorf("the master made %d maps", maps)
		}
	})
}
