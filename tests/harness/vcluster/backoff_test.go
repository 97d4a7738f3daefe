package vcluster

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/masterd/consensus"
	"rolekey/tests/harness/suite"
)

// TestFailoverDuringBackoff: a voter has asked for votes in vain, so the master refuses it for a while. A
// failover to that voter waits, instead of forcing an election.
func TestFailoverDuringBackoff(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Timing: consensus.DefaultTiming}, func(t *testing.T, c *Cluster) {
		master, voter := c.Master(), c.other()

		// The request reaches the master while the voter cannot take over, and starts the back-off.
		r := &rebel{n: voter, Loot: voter.Steal(), id: consensus.ServerID(voter.ID, 1), others: []*Node{master}}
		start := voter.StopMasterd()
		r.asks()
		request := &raft.RequestVoteRequest{RPCHeader: headerOf(r.id), Term: r.term(1), LeadershipTransfer: true}
		if _, err := r.tell(master, consensus.MessageRequestVote, request, nil); err == nil {
			t.Fatal("the master hands over to a voter that does not run")
		}
		start()
		c.Pass(3 * time.Second)

		reply, err := voter.failover("")
		if err != nil || c.Master() != voter || slices.Contains(reply.Steps, "asked all voters for their votes") {
			t.Errorf("got the steps %q and the error %v, want a handover without a forced election", reply.Steps, err)
		}
	})
}
