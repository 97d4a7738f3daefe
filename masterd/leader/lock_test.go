package leader

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// Lock implements verify.Locker. Node 2 locks its data when the test says so.
func (w twins) Lock(_ context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error) {
	w.keyTwin.mu.Lock()
	defer w.keyTwin.mu.Unlock()
	if node == statetest.ID(2) && !w.keyTwin.locks {
		return rpc.LockReply{}, errors.New("no space left on device")
	}
	return rpc.LockReply{Generation: r.Generation, On: r.On}, nil
}

// lockedLab has candidates 1 and 2, a regular node 3, and alice, who can unlock.
func lockedLab(t *testing.T) *statetest.Lab {
	lab := labOf(t, 2, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	lab.Promote(2)
	lab.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Recipient: "age1alice"}})
	lab.Do(state.KindLock, state.LockChange{On: new(true)})
	lab.Do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{}})
	return lab
}

// submitted lists the jobs that this master has queued.
func (r *reign) submitted() (list []string) {
	for _, j := range r.l.cfg.Raft.State().SortedJobs() {
		list = append(list, j.Summary...)
	}
	return list
}

// TestG9LostKeysStayLost: whoever has a stolen disk and the network can say that it has
// lost its keys. Where data is locked, the master gives it no others.
func TestG9LostKeysStayLost(t *testing.T) {
	for _, locks := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			lab := lockedLab(t)
			if !locks {
				lab.Do(state.KindLock, state.LockChange{On: new(false)})
			}
			r := newReign(t, lab)
			r.world.up(members(1, 3)...)
			r.keys.fail = cluster.Errorf(cluster.CodeKeysLost, "they are gone")
			r.keys.intact = statetest.ID(1)
			r.lead()
			time.Sleep(5 * time.Minute)
			rekeyed := slices.Contains(r.submitted(), opcode.Summary(opcode.NodeRekey, string(statetest.Name(2))))
			if rekeyed == locks {
				t.Errorf("locks %v: new keys are ordered: %v", locks, rekeyed)
			}
			if asked := r.keys.times(statetest.ID(2)); locks && asked > 10 {
				t.Errorf("it was asked %d times in 5 minutes", asked)
			}
		})
	}
}

// TestRecipientOfEndedAccess: the master takes the recipient key away, except the last one.
func TestRecipientOfEndedAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := lockedLab(t)
		bob := state.Admin{Name: "bob", Recipient: "age1bob", Until: lab.Now.Add(3 * time.Minute)}
		lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &bob})
		before := lab.S.Lock.Generation
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		time.Sleep(time.Minute)
		if got := r.l.cfg.Raft.State().Admin("bob"); got.Recipient == "" {
			t.Error("the key went before the access ended")
		}
		time.Sleep(4 * time.Minute)
		s := r.l.cfg.Raft.State()
		if got := s.Admin("bob"); got.Recipient != "" || !got.Until.Equal(bob.Until) || s.Lock.Generation != before+1 {
			t.Errorf("bob %+v, generation %d after %d", got, s.Lock.Generation, before)
		}
	})
}

// TestEndedAccessWasChanged: the master does not undo what an administrator did meanwhile.
func TestEndedAccessWasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := lockedLab(t)
		lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", Recipient: "age1bob"}})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		time.Sleep(time.Second)
		old := r.l.cfg.Raft.State()
		if _, _, err := r.l.Change(t.Context(), state.KindAdmin, state.AdminChange{Name: "bob"}, state.Meta{Actor: "root"}); err != nil {
			t.Fatal(err)
		}
		r.l.removeRecipient(t.Context(), old, state.Recipient{Name: "bob", Key: "age1bob"}, "expired")
		if got := r.l.cfg.Raft.State().Admin("bob"); got != nil {
			t.Errorf("bob was removed, and is back: %+v", got)
		}
	})
}

// TestG7LockedVoterCannotVote: its noded answers, and its masterd has no keys.
func TestG7LockedVoterCannotVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, lockedLab(t))
		for _, locked := range []bool{false, true} {
			r.l.push.contacts.noteAnswer(statetest.ID(2), rpc.MapAck{Enforced: true, MasterdLocked: locked}, r.l.now(), 0)
			if r.l.viewVoters().Reachable(statetest.ID(2)) == locked {
				t.Errorf("locked %v: it counts as a voter: %v", locked, locked)
			}
		}
	})
}

// TestLateLockIsFinished: when a candidate locks its data after the keys were renewed, one
// job renews them again.
func TestLateLockIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := lockedLab(t)
		lab.Do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{statetest.ID(2)}})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.lead()
		time.Sleep(5 * time.Minute)
		if jobs := r.submitted(); len(jobs) > 0 {
			t.Errorf("it has not locked its data yet, and there are jobs: %v", jobs)
		}
		r.keys.mu.Lock()
		r.keys.locks = true
		r.keys.mu.Unlock()
		time.Sleep(5 * time.Minute)
		if jobs := r.submitted(); !slices.Equal(jobs, []string{"CLUSTER_LOCK"}) {
			t.Errorf("jobs %v", jobs)
		}
	})
}

func (w twins) Facts(_ context.Context, node cluster.NodeID, _ rpc.FactsRequest) (rpc.NodeFacts, error) {
	return rpc.NodeFacts{StartFiles: &readiness.StartFiles{Intact: node == w.keyTwin.intact}}, nil
}

// TestLastStateIsNotDiscarded: new keys erase a candidate's state, and the master's own files are lost.
func TestLastStateIsNotDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := lockedLab(t)
		lab.Do(state.KindLock, state.LockChange{On: new(false)})
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		r.keys.fail = cluster.Errorf(cluster.CodeKeysLost, "they are gone")
		r.keys.intact = statetest.ID(2)

		r.lead()
		time.Sleep(5 * time.Minute)
		if got := r.submitted(); slices.Contains(got, opcode.Summary(opcode.NodeRekey, string(statetest.Name(2)))) {
			t.Errorf("got the jobs %v, want no new keys", got)
		}
	})
}
