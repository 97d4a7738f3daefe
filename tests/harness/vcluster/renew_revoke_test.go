package vcluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// TestG4DemotionPassesRenewalOfAll demotes a candidate after each map of a renewal of everything.
func TestG4DemotionPassesRenewalOfAll(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, shared := range map[string]bool{"own keys": false, "shared key": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
				if shared {
					c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: cluster.KeyShared})
				}
				for maps := uint64(1); c.demoteInRenewal(maps); maps++ {
				}
			})
		})
	}
}

// demoteInRenewal demotes a node after so many maps of a renewal, and promotes it again. It reports
// whether the renewal lasted that long.
func (c *Cluster) demoteInRenewal(maps uint64) bool {
	c.Pass(2 * time.Second) // certificates contain the second of their issue
	c.Settle()
	r, master, demoted := everyRenewal["all"], c.Master(), c.other()
	r.change.ID = opcode.ClusterRenewCrypto
	before, first := r.now(c), c.awaitState(master, func(*state.State) bool { return true }).Head().Version.Version
	renewal, err := c.SubmitTo(master, r.change)
	c.must(err)
	known := c.awaitState(master, func(s *state.State) bool {
		return s.Head().Version.Version >= first+maps || s.Jobs[renewal].Status.Ended()
	})
	if known.Jobs[renewal].Status.Ended() {
		return false
	}
	began := c.Now()
	demotion, err := c.SubmitTo(master, Candidate(demoted, false))
	c.must(err)
	c.awaitState(master, func(s *state.State) bool { return s.Node(demoted.ID).Keys == nil })
	if took := c.Now() - began; took > 250*time.Millisecond {
		c.t.Errorf("after %d maps: the demotion took %s", maps, took)
	}
	for _, j := range []*state.Job{c.Job(demotion), c.Job(renewal)} {
		if j.Status != state.JobSuccess {
			c.t.Fatalf("after %d maps: %v is %s: %s", maps, j.Summary, j.Status, j.Error)
		}
	}
	c.Settle()
	if err := c.eventually(func() error {
		return errors.Join(r.whole(c), c.none(before, func() []cluster.Digest { return r.now(c) }), c.checkUnknown(demoted, known))
	}); err != nil {
		c.t.Fatalf("after %d maps: %v", maps, err)
	}
	c.Must(Candidate(demoted, true))
	return true
}

// awaitState returns the first state of a master that satisfies the condition.
func (c *Cluster) awaitState(master *Node, holds func(*state.State) bool) (s *state.State) {
	c.t.Helper()
	_, err := waittest.Wait{Limit: Limit, Every: time.Millisecond}.Poll(c.t.Context(), func() (err error) {
		if s, err = master.Masterd().State(); err == nil && !holds(s) {
			err = errors.New("the state is not reached")
		}
		return err
	})
	c.must(err)
	return s
}

// checkUnknown returns nil if a former candidate has no keys left, and the shared SSH keys of a
// state that it knew are not listed.
func (c *Cluster) checkUnknown(former *Node, known *state.State) error {
	if left := former.Leftovers(); len(left) > 0 {
		return fmt.Errorf("%s has %v", former.Short(), left)
	}
	if slices.ContainsFunc(known.Shared, func(k state.SharedKey) bool { return slices.Contains(c.sshKeys(), cluster.DigestOf(k.Public.Blob)) }) {
		return fmt.Errorf("%s knows the shared SSH key", former.Short())
	}
	return nil
}

// TestG4RenewalNamesRemovedPerson removes a person after the switch to a new authority, and kills the
// master. The next one names the person, and the repeated renewal is complete.
func TestG4RenewalNamesRemovedPerson(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, master, all := newCrowd(c, "alice", "carol"), c.Master(), everyRenewal["all"].change
		all.ID = opcode.ClusterRenewCrypto
		renewal, err := c.SubmitTo(master, all)
		c.must(err)
		c.awaitState(master, func(s *state.State) bool { return len(s.CA.Old) > 0 })
		p.submit(remove("carol"))
		if s := c.awaitState(master, func(s *state.State) bool { return s.Admin("carol") == nil }); s.Jobs[renewal].Status.Ended() {
			t.Fatal("the removal has waited for the renewal")
		}
		master.Crash()
		if j := c.Job(renewal); j.Status != state.JobSuccess || !strings.Contains(string(j.OpResult[0]), `["incomplete","person carol"]`) {
			t.Fatalf("%s: %s %s", j.Status, j.OpResult[0], j.Error)
		}
		master.Start()
		c.Settle()
		c.must(c.eventually(c.renewedAll))
		again, err := c.SubmitTo(c.Master(), all)
		c.must(err)
		if j := c.Job(again); j.Status != state.JobSuccess || strings.Contains(string(j.OpResult[0]), opcode.ResultIncomplete) {
			t.Errorf("the repetition is %s: %s %s", j.Status, j.OpResult[0], j.Error)
		}
	})
}
