package scale

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/vcluster"
)

// Sizes of TestG4FormerVoter.
const (
	formerNodes = 32
	formerCut   = 8 // nodes that the master cannot reach
)

// TestG4FormerVoter demotes one voter after another while the master cannot reach some nodes. They
// learn of it by gossip, though they may not know enough of those who signed the announcement. They
// refuse the former voter long before their lease ends. With ROLEKEY_SCALE it measures more often.
func TestG4FormerVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	times := 2
	if os.Getenv("ROLEKEY_SCALE") != "" {
		times = 12
	}
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, fleetOptions{size: formerNodes, gossips: true})
		f.Must(vcluster.Candidate(f.last(), true))
		var sum, worst time.Duration
		for i := range times {
			f.steady()
			took := f.demoteUnheard(f.Nodes[1+i%(whole-1)], f.lights[:formerCut])
			t.Logf("the last node refuses the former voter after %v", took)
			sum, worst = sum+took, max(worst, took)
		}
		t.Logf("%d demotions: %v on average, %v at most", times, sum/time.Duration(times), worst)
		if worst > 15*time.Second {
			t.Errorf("a node served a former voter for %v", worst)
		}
	})
}

// demoteUnheard demotes a voter while the master and the given nodes cannot reach each other. It
// returns how long the last of them served the voter, which is a candidate again in the end.
func (f *fleet) demoteUnheard(voter *vcluster.Node, cut []*light) (last time.Duration) {
	f.t.Helper()
	master := f.Master()
	for _, n := range cut {
		f.Net.Block(master.Addr, n.addr)
		f.Net.Block(n.addr, master.Addr)
		n.watch(listsCandidate(voter.ID))
	}
	began := time.Now()
	id, err := f.SubmitTo(master, vcluster.Candidate(voter, false))
	f.must(err)
	f.Await(patience, func() error {
		for _, n := range cut {
			if n.refusedAt().IsZero() {
				return errors.New(string(n.name) + " still serves the former voter")
			}
		}
		return nil
	})
	for _, n := range cut {
		last = max(last, n.refusedAt().Sub(began))
	}
	f.Job(id)
	f.Net.Heal()
	f.steady()
	f.Must(vcluster.Candidate(voter, true))
	return last
}
