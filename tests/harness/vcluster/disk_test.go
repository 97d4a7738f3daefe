package vcluster

import (
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG3RestoredDisk gives a voter an old copy of its disk. The voter refuses to take
// part, and the cluster continues without it. After a demotion and a new promotion it
// works again.
func TestG3RestoredDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		n := c.other()
		backup := n.Backup("backup")
		c.Must(Candidate(c.Node(4), true))
		c.Must(Candidate(c.Node(4), false))
		c.Settle()
		n.Crash()
		n.RestoreMasterd(backup)
		n.Start()
		c.Await(Limit, n.checkStoppedAsCopy)
		c.Pass(2 * c.opts.Lease)
		loot := c.Master().Steal()
		c.Refused("a signature of the restored copy", loot.Call(n, rpc.Masterd, rpc.MethodSign, "", rpc.SignRequest{}, nil), cluster.CodeUnavailable)
		c.Must(Candidate(c.Node(4), true))
		c.Must(Candidate(n, false))
		c.Await(Limit, n.clean)
		c.Must(Candidate(n, true))
		c.Settle()
	})
}

// TestG3RestoredMaster does the same with the master's disk while the other nodes
// restart. The nodes with newer data win.
func TestG3RestoredMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		old := c.Master()
		backup := old.Backup("backup")
		c.Must(Candidate(c.Node(4), true))
		c.Must(Candidate(c.Node(4), false))
		c.Settle()
		old.PowerOff()
		old.RestoreMasterd(backup)
		c.Heal()
		old.Start()
		c.Await(Limit, old.checkStoppedAsCopy)
		if m := c.Master(); m == old {
			t.Error("the restored copy is master")
		}
		c.Must(Candidate(old, false))
		c.Await(Limit, old.clean)
	})
}

// TestG2PausedMaster pauses the master's network traffic during changes, as SIGSTOP
// would. Another node becomes master. The delayed messages of the old master have no
// effect.
func TestG2PausedMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		for k := range 6 {
			old, loot, s := c.Master(), c.Master().Steal(), c.stamp()
			target, on := c.bystander()
			id, err := c.SubmitTo(old, Candidate(target, on))
			c.must(err)
			c.Pass(time.Duration(3*k) * step)
			c.Partition(old)
			c.Await(Limit, func() error {
				for _, n := range c.Nodes {
					if n != old && n.ready() == nil {
						return nil
					}
				}
				return errNoMaster
			})
			c.Pass(c.opts.Lease)
			c.Heal()
			c.Settle()
			for _, n := range c.Nodes {
				c.Refused("an order of the master that was paused", loot.order(n, s), cluster.CodeNotMaster)
			}
			c.agrees("paused", id, target, on)
			c.Must(Candidate(target, on))
			c.Settle()
		}
	})
}

// bystander returns a node without a vote, and a new value for its candidate flag. This change
// does not change the voters. While a voter leaves, the others may be too few.
func (c *Cluster) bystander() (n *Node, on bool) {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	for _, node := range c.Nodes {
		switch in := st.Node(node.ID); {
		case in.Voter:
		case in.Flags.MasterCandidate:
			return node, false
		default:
			n, on = node, true
		}
	}
	return n, on
}

// TestWrongClockOfOneVoter: a wrong clock affects only its own machine, and only if it is
// ahead.
func TestWrongClockOfOneVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		t.Run(skew.String(), func(t *testing.T) {
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				n := c.other()
				n.Crash()
				n.Skew = skew
				n.Start()
				c.Pass(3 * c.opts.Lease)
				c.Must(Candidate(c.Node(4), true))
				c.Must(Candidate(c.Node(4), false))
				if s, err := n.Status(); err != nil || s.Fresh != (skew < 0) {
					t.Errorf("with a clock that is %v ahead: fresh=%t, %v", skew, s.Fresh, err)
				}
				n.Crash()
				n.Skew = 0
				n.Start()
			})
		})
	}
}

var (
	errSilent   = errors.New("no daemon has ended for this reason")
	errNoMaster = errors.New("nobody else is master yet")
)
