package vcluster

import (
	"fmt"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// TestOnlyVoterWasWrong: the clock of the only voter is wrong while others are to get a vote. They
// sign no map from the future, and the cluster goes on when the clock is right again.
func TestOnlyVoterWasWrong(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, by := range map[string]time.Duration{"ahead": time.Hour, "behind": -wrong} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
				c.Pass(2 * wrong)
				m := c.Master()
				m.StepClock(by)
				for _, n := range c.Nodes[1:3] {
					c.Await(Limit, func() error {
						_, err := c.SubmitTo(m, Candidate(n, true))
						return err
					})
				}
				c.Pass(2 * c.opts.Lease)
				m.StepClock(-by)
				c.Settle()
			})
		})
	}
}

// TestClocksCorrectedWithoutChange: after the clocks of all nodes were ahead, the nodes trust the
// master again although nobody changes anything, even if all were started again in between.
func TestClocksCorrectedWithoutChange(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, a := range []struct {
		name  string
		ahead time.Duration
		pool  int
	}{{"an hour, one voter", time.Hour, 1}, {"a year, three voters", 365 * 24 * time.Hour, 3}} {
		t.Run(a.name, func(t *testing.T) {
			Run(t, 4, Options{Pool: a.pool}, func(t *testing.T, c *Cluster) {
				step := func(by time.Duration) {
					for _, n := range c.Nodes {
						n.StepClock(by)
					}
				}
				step(a.ahead)
				c.Pass(2 * c.opts.Lease)
				step(-a.ahead)
				c.Settle()
				step(a.ahead)
				c.Pass(2 * c.opts.Lease)
				for _, n := range c.Nodes {
					n.Crash()
				}
				step(-a.ahead)
				for _, n := range c.Nodes {
					n.Start()
				}
				c.Settle()
			})
		})
	}
}

// TestClocksCorrectedDuringChange: a change is committed with a time that the voters do not sign any
// more, because their clocks were corrected meanwhile. The master goes on, or the next one if it dies.
func TestClocksCorrectedDuringChange(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, dies := range map[string]bool{"the master lives": false, "the master dies": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
				for _, n := range c.Nodes {
					n.StepClock(time.Hour)
				}
				c.Pass(2 * c.opts.Lease)
				m := c.Master()
				for _, n := range c.Nodes {
					if n != m {
						n.StepClock(-time.Hour)
					}
				}
				_, err := c.SubmitTo(m, Candidate(c.Node(4), true))
				c.must(err)
				c.Await(Limit, func() error { return misdated(m) })
				if dies {
					m.Crash()
				}
				m.StepClock(-time.Hour)
				c.Settle()
				if dies {
					m.Start()
				}
			})
		})
	}
}

// misdated returns nil if the node's newest map is not published and has a time in the future.
func misdated(n *Node) error {
	st, err := n.Masterd().State()
	if err != nil {
		return err
	}
	held, err := n.Status()
	if err != nil {
		return err
	}
	if at := st.HeadMap(); !at.At().Newer(held.Version) || !at.Issued.After(time.Now().Add(time.Minute)) {
		return fmt.Errorf("%s: map %s of %s", n.Short(), at.At(), at.Issued)
	}
	return nil
}
