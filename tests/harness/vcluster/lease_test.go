package vcluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// order makes a call that changes a node, as the master does, with the given stamp. On a
// normal node it has no effect.
func (l *Loot) order(to *Node, s rpc.Stamp) error {
	return l.CallWith(rpc.WithStamp(context.Background(), s), to, rpc.Noded, rpc.MethodKeyDestroy, "", struct{}{}, nil)
}

// stamp returns the current stamp of the master's orders.
func (c *Cluster) stamp() rpc.Stamp {
	c.t.Helper()
	var st *state.State
	c.Await(Limit, func() (err error) { // an election may be under way
		st, err = c.State()
		return err
	})
	v, err := c.Master().View()
	c.must(err)
	return rpc.Stamp{Version: st.Head().Version, Term: v.Term}
}

// TestG4CutOffStrict cuts the master and a normal node off from the others. The node
// obeys the master exactly until its lease ends. When the network heals, it obeys the new
// master.
func TestG4CutOffStrict(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		old, node := c.Master(), c.Node(5)
		master, s := old.Steal(), c.stamp()
		c.must(master.order(node, s))
		c.Partition(old, node)
		v, err := node.Status()
		c.must(err)
		if !v.Fresh {
			t.Fatal("the node is stale before its lease ends")
		}
		c.Await(c.opts.Lease+time.Second, func() error {
			if err := master.order(node, s); err == nil {
				return errors.New("the order is still obeyed")
			}
			return nil
		})
		c.Refused("an order under a stale map", master.order(node, s), cluster.CodeMapStale)
		c.Refused("a candidate's call under a stale map", master.State(node), cluster.CodeMapStale)
		c.must(master.Call(node, rpc.Noded, rpc.MethodHealth, "", nil, nil))
		c.Heal()
		c.Settle()
		c.Refused("an order of the former master", master.order(node, s), cluster.CodeNotMaster)
		c.must(c.Master().Steal().order(node, c.stamp()))
	})
}

// TestG4CutOffBestEffort: under this policy a node that is cut off continues to serve,
// and the report of a change shows no time limit for it.
func TestG4CutOffBestEffort(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Policy: cluster.PolicyBestEffort}, func(t *testing.T, c *Cluster) {
		master, node := c.Master(), c.Node(5)
		other := c.Node(3)
		if other == master {
			other = c.Node(2)
		}
		loot := other.Steal()
		c.Partition(other, node)
		c.Pass(3 * c.opts.Lease)
		if s, err := node.Status(); err != nil || s.Fresh {
			t.Errorf("the node that was cut off is fresh: %+v, %v", s, err)
		}
		c.must(loot.State(node))
		j := c.Do(Candidate(other, false))
		checkUnreachable(t, j, node, false, true)
		c.Heal()
		c.Settle()
		c.Refused("a former candidate's call", loot.State(node), cluster.CodeNotInMap)
	})
}

// checkUnreachable checks that a job reports a node, with or without time limits.
func checkUnreachable(t *testing.T, j *state.Job, n *Node, rpcBound, sshBound bool) {
	t.Helper()
	for _, u := range j.Unreachable {
		if u.Node != string(n.Name) {
			continue
		}
		if (u.RPCUntil != nil) != rpcBound || (u.SSHUntil != nil) != sshBound {
			t.Errorf("job %d: %s has the bounds %v and %v", j.ID, n.Short(), u.RPCUntil, u.SSHUntil)
		}
		return
	}
	t.Errorf("job %d does not name %s: %+v, %s", j.ID, n.Short(), j.Unreachable, j.Error)
}

// TestG4MissedDemotion demotes a candidate while one node is down, and another one is cut
// off together with the candidate. The report names both nodes. The one that is cut off
// stops trusting the candidate at the reported time. The one that was down never serves
// the candidate after its return (W3).
func TestG4MissedDemotion(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		c.Must(Candidate(c.Node(4), true))
		c.Settle()
		candidate, cut, down := c.Node(4), c.Node(5), c.Node(3)
		if c.Master() == down {
			down = c.Node(2)
		}
		loot := candidate.Steal()
		c.must(loot.State(down))
		down.Crash()
		c.Partition(candidate, cut)
		c.must(loot.State(cut))
		j := c.Must(Candidate(candidate, false))
		checkUnreachable(t, j, down, true, true)
		checkUnreachable(t, j, cut, true, true)
		c.refusedInTime(j, loot, cut)
		c.Heal()
		down.Start()
		for i := 0; i < 50 || c.Check() != nil; i++ {
			if err := loot.State(down); err == nil {
				t.Fatalf("call %d to the node that came back was served", i)
			}
			c.Pass(time.Duration(i) * step)
		}
		c.Refused("a former candidate's call", loot.State(down), cluster.CodeNotInMap)
		c.Refused("a former candidate's call", loot.State(cut), cluster.CodeNotInMap)
	})
}

// refusedInTime waits until an unreachable node refuses the calls. This must happen by the time
// that the job has reported.
func (c *Cluster) refusedInTime(j *state.Job, loot *Loot, n *Node) {
	c.t.Helper()
	var until time.Time
	for _, u := range j.Unreachable {
		if u.Node == string(n.Name) && u.RPCUntil != nil {
			until = *u.RPCUntil
		}
	}
	c.Pass(time.Until(until))
	c.Refused("a call after the bound", loot.State(n), cluster.CodeMapStale)
}

// TestG7YearOff switches all machines off for a year. They start again without help, and
// renew their certificates in time.
func TestG7YearOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Crash()
		}
		c.Pass(365 * 24 * time.Hour)
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Settle()
		c.Must(Candidate(c.Node(4), true))
		c.Settle()
	})
}

// TestG7YearOffOneByOne is the same, but the machines start one after the other, more than two
// leases apart.
func TestG7YearOffOneByOne(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Lease: 2 * time.Minute}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Crash()
		}
		c.Pass(365 * 24 * time.Hour)
		for _, n := range c.Nodes {
			n.Start()
			c.Pass(5 * time.Minute)
		}
		c.Settle()
	})
}
