package vcluster

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/tests/harness/suite"
)

// wrong is how far the clocks are off in these tests: longer than a lease.
const wrong = 40 * time.Second

// TestClocksCorrected: all machines start with clocks that are behind, and a time server corrects
// them. The master goes on, and all nodes trust it.
func TestClocksCorrected(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		c.Pass(2 * wrong)
		for _, n := range c.Nodes {
			n.Crash()
			n.StepClock(-wrong)
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Master()
		c.Pass(c.opts.Lease)
		for _, n := range c.Nodes {
			n.StepClock(wrong)
		}
		c.Pass(2 * c.opts.Lease)
		c.Must(Candidate(c.Node(4), true))
		c.Settle()
	})
}

// TestClocksWereAhead: the clocks of all voters are ahead for some time. Nodes trust the master
// again from the first change after the correction on, here a failover, also if all start again.
func TestClocksWereAhead(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.StepClock(time.Hour)
		}
		c.Pass(2 * c.opts.Lease)
		c.Must(Candidate(c.Node(4), true))
		for _, n := range c.Nodes {
			n.StepClock(-time.Hour)
		}
		c.Pass(2 * c.opts.Lease)
		_, err := c.Master().failover(string(c.other().Name))
		c.must(err)
		c.Settle()
		c.Pass(c.opts.Lease) // the nodes record the time
		for _, n := range c.Nodes {
			n.Crash()
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Settle()
	})
}

// TestClockWithoutBattery: the master's machine starts with the time of 1970, because its clock has lost
// power. Another one leads. Later the clock of that one fails while it runs.
func TestClockWithoutBattery(t *testing.T) {
	suite.Require(t, suite.Slow)
	synctest.Test(t, func(t *testing.T) {
		const years = 365 * 24 * time.Hour
		time.Sleep(20 * years) // since 2000
		c := New(t, 4, Options{Pool: 3})
		m := c.Master()
		m.Crash()
		m.StepClock(-50 * years)
		m.Start()
		c.Pass(5 * time.Second)
		c.Must(Offline(c.Node(4), true))
		m.StepClock(50 * years)
		c.Pass(2 * c.opts.Lease)
		m = c.Master()
		m.StepClock(-50 * years)
		c.Pass(5 * time.Second)
		c.Must(Offline(c.Node(4), false))
		m.StepClock(50 * years)
		c.Settle()
	})
}
