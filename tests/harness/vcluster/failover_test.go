package vcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// failover does the same as gnt-cluster master-failover on the node. On the master, to is the next
// master; otherwise it is empty.
func (n *Node) failover(to string) (rpc.FailoverReply, error) {
	c := rpc.NewLocalClient(n.dialMasterd)
	defer c.Close()
	var r rpc.FailoverReply
	err := c.Do(n.c.t.Context(), "POST", rpc.LocalFailover, rpc.FailoverRequest{To: to}, &r)
	return r, err
}

// standby waits until the only candidate without a vote follows the log, and returns it.
func (c *Cluster) standby() (n *Node) {
	c.t.Helper()
	c.Await(Limit, func() error {
		master, err := c.one()
		if err != nil {
			return err
		}
		_, list := c.voters()
		if len(list) != 1 || list[0] == master {
			return fmt.Errorf("%d nodes stand by", len(list))
		}
		n = list[0]
		_, err = n.Masterd().State()
		return err
	})
	return n
}

// voters returns the voters in the newest map.
func (c *Cluster) voters() (voters, standby []*Node) {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	for _, n := range c.Nodes {
		switch in := st.Node(n.ID); {
		case in != nil && in.Voter:
			voters = append(voters, n)
		case in != nil && in.Flags.MasterCandidate:
			standby = append(standby, n)
		}
	}
	return voters, standby
}

// TestFailoverThereAndBack moves the master role to every voter. Each time, changes are submitted
// just before. The next master completes the changes that the old one committed but did not finish.
func TestFailoverThereAndBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		for round := range 6 {
			old, target := c.Master(), c.other()
			on := round%2 == 0
			id, err := c.SubmitTo(old, Candidate(c.Node(4), on))
			c.must(err)
			c.Pass(time.Duration(round) * 5 * step)
			if !slices.Contains(first(c.voters()), target) {
				t.Fatalf("%s does not vote", target.Short())
			}
			began := c.Now()
			r, err := target.failover("")
			c.must(err)
			took := c.Now() - began
			if c.Master() != target || r.Master != target.Name || r.Previous != old.Name {
				t.Fatalf("%s is master; the command says %+v", c.Master().Short(), r)
			}
			if took > c.opts.Timing.Election { // no part waited for a time limit
				t.Errorf("it took %v: %v", took, r.Steps)
			}
			if v, err := old.View(); err != nil || v.Map.Hash() == (cluster.Digest{}) {
				t.Fatal(err)
			}
			if j := c.Job(id); j.Status != state.JobSuccess {
				t.Errorf("the job that the old master began: %s: %s", j.Status, j.Error)
			}
			c.Settle()
			if st, err := c.State(); err != nil || st.Node(c.Node(4).ID).Flags.MasterCandidate != on {
				t.Fatalf("the change is not made: %v", err)
			}
		}
	})
}

func first(voters, _ []*Node) []*Node { return voters }

// TestFailoverToStandby gives the role to a candidate without a vote. On that candidate itself the
// command refuses to do so.
func TestFailoverToStandby(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, n := range []int{2, 4} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			Run(t, n, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
				for range 3 {
					old, to := c.Master(), c.standby()
					_, err := to.failover("")
					c.Refused("a failover without a vote", err, cluster.CodeConflict)
					_, err = to.failover(string(old.Name))
					c.Refused("a handover by who is not master", err, cluster.CodeNotMaster)
					if c.Master() != old {
						t.Fatal("the master has changed")
					}
					r, err := old.failover(to.Short())
					c.must(err)
					if c.Master() != to || r.Master != to.Name {
						t.Fatalf("%s is master: %+v", c.Master().Short(), r)
					}
					c.Settle()
				}
			})
		})
	}
}

// TestOldMasterMayStopAfterFailover: the old master loses power as soon as the command has succeeded.
// With two candidates, it had the only vote.
func TestOldMasterMayStopAfterFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, candidates := range []int{2, 4} {
		t.Run(fmt.Sprint(candidates), func(t *testing.T) {
			Run(t, candidates, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
				old, to := c.Master(), c.standby()
				_, err := old.failover(string(to.Name))
				c.must(err)
				old.PowerOff()
				c.Pass(3 * c.opts.Timing.Election)
				if !slices.Contains(c.Masters(), to) {
					t.Fatal("the new master does not work without the old one")
				}
				c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
				c.Heal()
				old.Start()
			})
		})
	}
}

// TestFailoverToStalledNode cuts the second of two candidates off at each step of its takeover, for
// longer than a leader may be silent. The old master may be elected again; then the command must
// fail, and must not wait for its time limit.
func TestFailoverToStalledNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
		for after, hadEnded := step, false; !hadEnded; after += 2 * step {
			old, to := c.Master(), c.standby()
			result := make(chan error, 1)
			go func() {
				_, err := old.failover(string(to.Name))
				result <- err
			}()
			for len(result) == 0 && slices.Contains(c.Masters(), old) {
				c.Pass(step)
			}
			c.Pass(after)
			hadEnded = len(result) > 0
			c.Partition(to)
			c.Pass(3 * c.opts.Timing.Election)
			c.Heal()
			c.Settle()
			c.Pass(c.opts.Timing.Election)
			if len(result) == 0 {
				t.Errorf("cut off after %v: the cluster has settled, but the command still waits", after)
			}
			if err := <-result; err == nil && c.Master() != to {
				t.Errorf("cut off after %v: the command succeeded, but the old master has the role", after)
			}
		}
	})
}

// TestFailoverByMaster: with failover_by=master another voter is told what to do instead. The master
// still hands over, and a dead one is replaced.
func TestFailoverByMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
		old, to := c.Master(), c.other()
		_, err := to.failover("")
		c.Refused("a failover by another voter", err, cluster.CodeConflict)
		if c.Master() != old {
			t.Fatal("the master has changed")
		}
		_, err = old.failover(string(to.Name))
		c.must(err)
		if c.Master() != to {
			t.Fatal("the master did not hand over")
		}
		to.Crash()
		c.Await(Limit, func() error { _, err := c.one(); return err })
		to.Start()
		c.Settle()
	})
}

func TestFailoverIsRefused(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m := c.Master()
		_, err := m.failover("")
		c.Refused("a failover to the master", err, cluster.CodeConflict)
		_, err = m.failover(string(m.Name))
		c.Refused("a handover to itself", err, cluster.CodeConflict)
		_, err = m.failover("node9.vc.test")
		c.Refused("a handover to nobody", err, cluster.CodeNotFound)
		_, err = m.failover(string(c.Node(4).Name))
		c.Refused("a handover to a normal node", err, cluster.CodeConflict)
		_, err = c.Node(4).failover("")
		c.Refused("a failover to a normal node", err, cluster.CodeNotMaster)
		down := c.other()
		down.Crash()
		_, err = m.failover(string(down.Name))
		c.Refused("a handover to a dead node", err, cluster.CodeConflict, cluster.CodeUnavailable)
		down.Start()
		if c.Master() != m {
			t.Fatal("a refused command changed the master")
		}
	})
}

// TestG7FailoverDisturbed causes faults during failovers to a candidate without a vote. The votes
// move in several steps. The faults are on the master and on the target.
func TestG7FailoverDisturbed(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, disturb := range disturbances {
		for _, who := range []string{"master", "target"} {
			t.Run(who+"/"+what, func(t *testing.T) {
				suite.KeepInCI(t, what == "crash" || who == "master" && what == "partition")
				Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
					for _, after := range []int{1, 4, 9, 16} {
						old, to := c.Master(), c.standby()
						ended := make(chan struct{})
						go func() {
							defer close(ended)
							_, _ = old.failover(string(to.Name)) // the command may fail because of the fault
						}()
						c.Pass(time.Duration(after) * step)
						disturb(c, c.pick(who, old, to))
						c.settled(fmt.Sprintf("%v after the command", time.Duration(after)*step))
						<-ended
					}
				})
			})
		}
	}
}

// TestFailoverWithoutMajority: if too few voters are left, the command changes nothing, and says
// so.
func TestFailoverWithoutMajority(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		old, to := c.Master(), c.other()
		for _, n := range c.Nodes {
			if n != old && n != to {
				n.Crash()
			}
		}
		c.Partition(to)
		_, err := to.failover("")
		c.Refused("a failover alone", err, cluster.CodeNoQuorum)
		c.Heal()
		for _, n := range c.Nodes {
			if !n.Up() {
				n.Start()
			}
		}
	})
}

func TestFailoverWithoutTheOnlyVoterNamesRecover(t *testing.T) {
	Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
		c.Settle()
		c.Node(1).Stop()
		c.Pass(6 * time.Second)
		if _, err := c.Node(2).failover(""); !strings.Contains(cluster.HintOf(err), "gnt-cluster recover") {
			t.Errorf("got %v with the hint %q, want one that names recover", err, cluster.HintOf(err))
		}
		c.Node(1).Start()
	})
}
