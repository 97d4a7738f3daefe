package leader

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestG7FormerLifeLeavesRaft: a node was added again while raft still had its server of before.
// That one has lost its log, and counts for ever unless raft removes it.
func TestG7FormerLifeLeavesRaft(t *testing.T) {
	for name, role := range map[string]func(*statetest.Lab){"normal": func(*statetest.Lab) {}, "candidate": func(l *statetest.Lab) { l.Promote(2) }} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := labOf(t, 2, 120)
				lab.Add(2)
				role(lab)
				r := newReign(t, lab)
				r.world.up(members(1, 3)...)
				if err := r.l.cfg.Raft.AddNonvoter(t.Context(), consensus.ServerID(statetest.ID(2), 1)); err != nil {
					t.Fatal(err)
				}
				r.lead()
				time.Sleep(3 * reconcilePause) // why-sleep: virtual time
				servers, err := r.l.cfg.Raft.Servers()
				if err != nil {
					t.Fatal(err)
				}
				for _, s := range servers {
					if node, life, err := consensus.ParseServerID(s.ID); err != nil || node == statetest.ID(2) && life == 1 {
						t.Errorf("raft still has %s: %v", s.ID, err)
					}
				}
				if end := r.l.cfg.Raft.LastIndex(); end > 30 {
					t.Errorf("raft's log has %d entries", end)
				}
			})
		})
	}
}

// TestLossWaitsForVoterStep: a loss of role is not committed during a step of the voters, nor with a
// plan that was made for other voters in raft.
func TestLossWaitsForVoterStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 2, 120))
		r.world.up(members(1, 3)...)
		r.lead()
		id := statetest.ID(3)
		remove := func(raftVoters int) error {
			p := r.l.cfg.Raft.State().MakePrecondition(id)
			p.RaftVoters = members(1, raftVoters)
			_, _, err := r.l.Change(t.Context(), state.KindNodeRemove, state.NodeRemove{Node: id, Precondition: p}, state.Meta{Actor: "root"})
			return err
		}
		if err := remove(2); !errors.Is(err, state.ErrOutdated) {
			t.Fatalf("with other voters: %v", err)
		}
		r.l.moving <- struct{}{}
		done := make(chan error)
		go func() { done <- remove(1) }()
		synctest.Wait()
		if r.l.cfg.Raft.State().Node(id) == nil {
			t.Error("the node was removed during a step")
		}
		<-r.l.moving
		if err := <-done; err != nil || r.l.cfg.Raft.State().Node(id) != nil {
			t.Errorf("after the step: %v", err)
		}
	})
}
