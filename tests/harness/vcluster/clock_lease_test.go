package vcluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/tests/harness/suite"
)

// TestOldDateLocksNobodyOut: the only voter starts with an old date. The other nodes keep their
// people, also after a restart, and still follow a removal.
func TestOldDateLocksNobodyOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	synctest.Test(t, func(t *testing.T) {
		const behind = 45 * 24 * time.Hour
		time.Sleep(2 * behind) // a bubble begins in 2000, and no map is dated before that
		c := New(t, 3, Options{Pool: 1})
		p, master, others := newCrowd(c, "alice", "bob"), c.Master(), c.Nodes[1:]
		master.Crash()
		master.StepClock(-behind)
		master.Start()
		c.Pass(2 * c.opts.Lease)
		p.letIn(others, "alice", "bob")
		others[0].Crash()
		others[0].Start()
		c.Pass(c.opts.Lease)
		p.change(remove("bob"))
		p.letIn(others, "alice")
		master.StepClock(behind)
		c.Settle()
		p.letIn(c.Nodes, "alice")
	})
}

// TestDriftedNodesBecomeFresh: both clocks of the master and of a regular node have gained more
// than a lease, and the wall clocks are set back. Both daemons recover without a restart.
func TestDriftedNodesBecomeFresh(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, pool := range []int{1, 3} {
		t.Run(fmt.Sprint(pool, " voters"), func(t *testing.T) {
			Run(t, 4, Options{Pool: pool}, func(t *testing.T, c *Cluster) {
				drifted := []*Node{c.Master(), c.Node(4)}
				for _, n := range drifted {
					n.SlewClocks(3 * c.opts.Lease)
					n.StepClock(-3 * c.opts.Lease)
				}
				c.Pass(c.opts.Lease)
				for _, n := range drifted {
					if s, err := n.Status(); err != nil || !s.Fresh {
						t.Errorf("%s is stale: %s %v", n.Short(), s.Problem, err)
					}
				}
				added := c.newNode(5)
				c.Nodes = append(c.Nodes, added)
				added.Start()
				c.Join(added) // a stale masterd admits nobody
			})
		})
	}
}
