package vcluster

import (
	"errors"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// soon is the longest time for which a restarted node may be stale.
const soon = time.Second

var errStale = errors.New("still stale")

func (n *Node) fresh() error {
	if s, err := n.Status(); err != nil || !s.Fresh {
		return errors.Join(errStale, err)
	}
	return nil
}

// kickNoded restarts only noded on some nodes, and waits until all of them are fresh again.
func (c *Cluster) kickNoded(nodes ...*Node) {
	before := map[*Node]int{}
	for _, n := range nodes {
		before[n] = len(n.Exits())
		n.run.mu.Lock()
		n.run.kick()
		n.run.mu.Unlock()
	}
	for _, n := range nodes {
		c.Await(Limit, func() error { // it leaves the gossip first
			if len(n.Exits()) == before[n] {
				return errStale
			}
			return nil
		})
	}
	c.Pass(restartPause)
	for _, n := range nodes {
		c.Await(soon, n.fresh)
	}
}

// calm waits until the beacon of the last change is some seconds old. Then there is much time
// until the next one.
func (c *Cluster) calm() {
	c.Settle()
	c.Pass(5 * time.Second)
}

// TestFreshWithinASecond: beacons come every 40 seconds, but a restarted node does not wait
// for the next one.
func TestFreshWithinASecond(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Lease: 2 * time.Minute}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			c.Must(Offline(c.Node(4), n == c.Node(3))) // no beacon lists this map yet
			c.Must(Offline(c.Node(4), false))
			c.calm()
			n.Restart()
			c.Await(soon, n.fresh)
			c.calm()
		}
		c.kickNoded(c.Nodes...)
		c.calm()
		c.Master().PowerOff() // other nodes wait for its answer until their time limit
		c.Node(4).Restart()
		c.Await(soon, c.Node(4).fresh)
		c.Heal()
		for _, n := range c.Nodes {
			if !n.Up() {
				n.Start()
			}
		}
	})
}

// TestFreshAlone: the only candidate can ask only its own masterd.
func TestFreshAlone(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{Lease: 2 * time.Minute}, func(_ *testing.T, c *Cluster) {
		c.calm()
		c.kickNoded(c.Node(1))
	})
}

// TestG7RestartMovesNoOffice: while another voter is away, nobody can tell a restarted one who was
// elected before it got its vote. It still follows the master.
func TestG7RestartMovesNoOffice(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		master, term := c.Master(), c.stamp().Term
		c.Node(3).Restart()
		c.Node(2).Crash()
		c.Pass(time.Minute)
		if c.Master() != master || c.stamp().Term != term {
			t.Errorf("%s is master in term %d, after %s in term %d", c.Master().Short(), c.stamp().Term, master.Short(), term)
		}
		c.Node(2).Start()
		c.Settle()
	})
}
