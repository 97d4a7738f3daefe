package consensus

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// The leader turns hostile, and answers every request for a vote with a higher term. The honest voters
// lose each other's answers, so they keep asking. A voter ignores the higher term only if the hostile
// one is backing off, and the other honest voter makes a majority without it.
func TestG3PausedVoterRaisesNoTerm(t *testing.T) {
	for name, c := range map[string]struct {
		isPaused, isOtherDead bool
		wantRaised            bool
	}{
		"paused":            {isPaused: true},
		"not paused":        {wantRaised: true},
		"paused but needed": {isPaused: true, isOtherDead: true, wantRaised: true},
	} {
		t.Run(name, func(t *testing.T) {
			cluster3(t, func(t *testing.T, boxes []*box) {
				hostile, a, b := boxes[0], boxes[1], boxes[2]
				claimed := a.node.Term() + 1000
				if c.isPaused {
					a.pauseLongest(hostile.id)
					b.pauseLongest(hostile.id)
				}

				synctest.Wait()
				a.lan.claims.Store(claimed)
				a.lan.mu.Lock()
				a.lan.evil = hostile.id
				a.lan.lose = func(raft.ServerID, string, []byte) bool { return true }
				a.lan.mu.Unlock()

				if c.isOtherDead {
					b.kill()
				}
				hostile.kill()
				passTime((shortPause - 1) * a.node.cfg.Timing.Election)

				if a.lan.lied.Load() == 0 {
					t.Fatal("the hostile voter was not asked")
				}
				if raised := a.node.Term() >= claimed; raised != c.wantRaised {
					t.Errorf("the term is %d after a claim of %d; want it raised: %t", a.node.Term(), claimed, c.wantRaised)
				}
			})
		})
	}
}
