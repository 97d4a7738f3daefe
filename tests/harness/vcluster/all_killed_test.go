package vcluster

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG7AllKilledAtOnce: all machines lose power in the moment in which a command reports that a
// candidate has lost its role. The change survives, also if only one node votes. While the voters
// learn again how far their log is committed, no node accepts the keys of that candidate.
func TestG7AllKilledAtOnce(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, pool := range []int{1, 3} {
		t.Run(fmt.Sprint("pool ", pool), func(t *testing.T) {
			Run(t, 4, Options{Pool: pool}, func(t *testing.T, c *Cluster) {
				if pool == 1 {
					c.Must(Candidate(c.Node(4), true))
					c.Settle()
				}
				master, gone := c.Master(), c.other()
				loot := gone.Steal()
				c.must(loot.State(master))
				id, err := c.SubmitTo(master, Candidate(gone, false))
				c.must(err)
				if j := c.endOf(master, id); j.Status != state.JobSuccess || len(j.Unreachable) > 0 {
					t.Fatalf("job is %s: %s, without %v", j.Status, j.Error, j.Unreachable)
				}
				c.powerFails()
				for _, n := range c.Nodes {
					n.Start()
				}
				c.Await(Limit, func() error { return errors.Join(loot.opensNothing(gone.ID), c.Check()) })
				st, err := c.State()
				c.must(err)
				if j := st.Jobs[id]; st.Node(gone.ID).Flags.MasterCandidate || j == nil || j.Status != state.JobSuccess {
					t.Errorf("the change is lost: %+v, %+v", st.Node(gone.ID).Flags, j)
				}
			})
		})
	}
}

// powerFails kills all nodes in the same moment.
func (c *Cluster) powerFails() {
	c.t.Helper()
	c.awaitIdle()
	disks := map[*Node]string{}
	for _, n := range c.Up() {
		disks[n] = n.at.Root
		n.newRoot()
		c.must(copyTree(disks[n], n.at.Root))
		n.loseMemory()
	}
	for n := range disks {
		n.socks.host.Stop()
		n.Host.Stop()
		close(*n.killed.Load())
	}
	for n, old := range disks {
		n.stop()
		c.must(os.RemoveAll(old))
	}
}

// opensNothing fails the test if a node serves a call with the stolen keys, or takes part in an
// election that they begin.
func (l *Loot) opensNothing(id cluster.NodeID) error {
	l.c.t.Helper()
	vote := map[string]any{"message": &raft.RequestVoteRequest{
		RPCHeader: headerOf(consensus.ServerID(id, 1)), Term: 100, LastLogIndex: 1 << 20, LastLogTerm: 100, LeadershipTransfer: true,
	}}
	for _, n := range l.c.Nodes {
		if l.State(n) == nil {
			l.c.t.Errorf("%s serves a former candidate", n.Short())
		}
		if l.Call(n, rpc.Masterd, rpc.MethodRaft, consensus.MessageRequestVote, vote, nil) == nil {
			l.c.t.Errorf("%s lets a former candidate begin an election", n.Short())
		}
	}
	return nil
}
