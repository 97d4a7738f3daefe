package vcluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// checkStoppedAsCopy returns an error unless masterd runs, and refuses to work because its disk is outdated.
func (n *Node) checkStoppedAsCopy() error {
	if err := n.ready(); err == nil || !strings.Contains(err.Error(), "restored or cloned") {
		return fmt.Errorf("%s says: %v", n.Short(), err)
	}
	return nil
}

// revertAfterRemoval removes bob, and leaves a node switched off with its disk from before that.
func revertAfterRemoval(c *Cluster, n *Node) *trial {
	s := &trial{Cluster: c}
	s.bob = s.addPerson("bob")
	c.Settle()
	snapshot := n.Backup("snapshot")
	c.must(s.demandRemoval())
	c.Settle()
	n.PowerOff()
	n.PutBack(snapshot)
	return s
}

func TestG11RevertedOnlyVoterRecovers(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster, id age.Identity) {
		n := c.Master()
		s := revertAfterRemoval(c, n)
		c.Heal()
		n.Start()
		c.Await(Limit, n.checkStoppedAsCopy)
		var checked rpc.CheckReply
		c.must(n.local.Do(t.Context(), "POST", rpc.LocalCheck, rpc.CheckRequest{}, &checked))
		if len(checked.Report.SelectCode("masterd-down")) != 1 {
			t.Errorf("noded check does not name the disk: %v", checked.Report)
		}
		c.goOn(n, id)
		c.Settle()
		c.must(s.checkBobIsOut())
		s.bob = s.addPerson("bob")
		c.must(s.demandRemoval())
	})
}

func TestG11RevertedVoterLeavesTheMasterAlone(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		n := c.Master()
		revertAfterRemoval(c, n)
		c.Master()
		c.Heal()
		n.Start()
		c.Await(Limit, n.checkStoppedAsCopy)
		if _, err := n.Recover(id); cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(cluster.HintOf(err), "restored VM snapshot") {
			t.Errorf("recover beside a master: %v", err)
		}
	})
}

// TestRevertedVoterUnderAutolock checks that status and verify lead to the reverted disk, and not to the SSH
// key that the voter cannot get while its masterd is stopped. It then follows the advice of verify.
func TestRevertedVoterUnderAutolock(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Must(Autolock(true))
		n := c.Master()
		s := revertAfterRemoval(c, n)
		c.Master()
		c.Heal()

		n.Start()
		c.Await(Limit, n.locked)
		c.must(n.Unlock(alice))
		c.Await(Limit, n.checkStoppedAsCopy)
		c.Pass(2 * time.Minute)

		status := s.readFindings().SelectCode("masterd-down", "no-ssh-key")
		if len(status) != 1 || !slices.Contains(listAdvised(status, "gnt-cluster"), "verify") {
			t.Errorf("status: got %v, want only masterd-down, with the advice to verify", status)
		}
		c.wantVerifySays("restored or cloned copy", "!SSH key of master candidate", "!no private cluster SSH key")

		found := c.Do(Change{ID: opcode.ClusterVerify}).Findings.SelectCode("masterd-down")
		if len(found) != 1 {
			t.Fatalf("verify: got %v, want one finding masterd-down", found)
		}
		steps := found[0].Remedies
		if !strings.Contains(steps[0].Condition, "snapshot") || !strings.Contains(steps[0].Command, "--offline=yes") {
			t.Errorf("verify: got the remedies %v, want to set the node offline if it was restored from a snapshot", steps)
		}

		c.Must(Offline(n, true))
		c.Must(Offline(n, false))
		c.Settle()
		c.must(s.checkBobIsOut())
		c.wantVerifySays("!restored or cloned copy", "!SSH key of master candidate", "!no private cluster SSH key")
		if st, err := c.State(); err != nil || !st.Node(n.ID).Voter {
			t.Errorf("after the remedy, %s is no voter (error: %v)", n.Short(), err)
		}
	})
}

// TestRevertedVoterSparesNewerState: of two candidates, only the one without a vote has a later API user.
func TestRevertedVoterSparesNewerState(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, choice := range []string{"trusted", "evicted", "off"} {
		t.Run(choice, func(t *testing.T) {
			suite.KeepInCI(t, choice == "trusted")
			recoverable(t, 3, Options{Pool: 2}, func(t *testing.T, c *Cluster, id age.Identity) {
				n, other := c.Master(), c.Node(2)
				c.Settle()
				snapshot := n.Backup("snapshot")
				c.setUser("monitor", "old")
				c.Settle()
				n.PowerOff()
				n.PutBack(snapshot)
				c.Heal()
				n.Start()
				c.Await(Limit, n.checkStoppedAsCopy)

				if hint := n.readAdvice(); !strings.Contains(hint, string(other.Name)) {
					t.Errorf("got the advice %q, want it to name %s", hint, other.Name)
				}
				_, err := n.Recover(id)
				if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(cluster.HintOf(err), "evict "+string(other.Name)) {
					t.Fatalf("recover on the reverted disk: got %v, want a refusal that names %s", err, other.Name)
				}

				switch choice {
				case "trusted":
					c.goOn(other, id)
				case "evicted":
					n.evict(other, false)
					c.goOn(n, id)
				case "off":
					other.PowerOff()
					c.goOn(n, id)
					c.Heal()
					other.Start()
				}
				c.allAgain(2)

				st, err := c.State()
				c.must(err)
				if got, want := len(st.RAPI.Users) == 1, choice == "trusted"; got != want {
					t.Errorf("the API user is kept: got %t, want %t", got, want)
				}
			})
		})
	}
}

// TestForkBehindSkippedMaps: the reverted voter continues on another branch while the other node is off.
func TestForkBehindSkippedMaps(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, changes := range []int{2, 3, 6} {
		synctest.Test(t, func(t *testing.T) { // Run would demand one map on all nodes at the end
			c := New(t, 2, Options{Pool: 1})
			s := revertAfterRemoval(c, c.Node(1))
			c.Node(2).PowerOff()
			c.Heal()
			c.Node(1).Start()
			for i := range changes {
				s.addPerson(fmt.Sprint("person", i))
			}
			c.Heal()
			c.Node(2).Start()
			c.must(s.poll(20*time.Second, func() error {
				if found := s.readFindings(); len(found) == 0 || found[0].Code != "fork" {
					return fmt.Errorf("status after %d changes: %v", changes, found)
				}
				return nil
			}))
		})
	}
}

// TestNewerMapOnIsolatedNode reverts the only candidate. The node with the newest map has lost its roster
// in a power failure, so it cannot pass that map on, and the master does not notice its own revert.
func TestNewerMapOnIsolatedNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
		master, witness := c.Node(1), c.Node(2)
		c.Settle()
		snapshot := master.Backup("snapshot")
		newCrowd(c, "alice", "bob", "carol")
		c.Settle()

		master.PowerOff()
		witness.PowerOff()
		master.PutBack(snapshot)
		c.must(os.RemoveAll(witness.at.RosterDir()))

		c.Heal()
		master.Start()
		witness.Start()
		c.Pass(time.Minute)
		c.WantAgreement(agreement.Failure{Code: "fork", Node: witness.Short()})
		c.wantVerifySays("repeat the removals", "gnt-node add --readd")

		c.joinAgain(witness)
		c.Settle()
	})
}
