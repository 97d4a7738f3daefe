package vcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/suite"
)

// loseRoster is what a power failure can do soon after a change: the map is on the disk, and the
// roster is not.
func (n *Node) loseRoster() {
	n.c.must(os.RemoveAll(filepath.Join(n.at.MapDir(), "roster")))
	n.loseMemory()
}

// TestG7RosterLost: all candidates lose power at the same time, and with it the roster.
func TestG7RosterLost(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, pool := range []int{1, 3} {
		t.Run(fmt.Sprint(pool), func(t *testing.T) {
			Run(t, 4, Options{Pool: pool}, func(t *testing.T, c *Cluster) {
				for _, n := range c.Nodes[:pool] {
					n.Crash()
					n.loseRoster()
				}
				for _, n := range c.Nodes[:pool] {
					n.Start()
				}
				c.Must(Candidate(c.Node(4), pool == 1))
				c.Settle()
				for _, n := range c.Nodes {
					if v, err := n.View(); err != nil || len(v.Docs) == 0 {
						t.Errorf("%s has no roster: %v", n.Short(), err)
					}
				}
			})
		})
	}
}

// TestG7RosterLostBeforeItsMap: the only candidate loses power when a map is committed, and has not
// arrived yet. The roster that the older map names cannot be made again.
func TestG7RosterLostBeforeItsMap(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		n := c.Master()
		before, err := os.ReadFile(n.at.CurrentMap())
		c.must(err)
		c.Must(Offline(c.Node(3), true))
		n.Crash()
		n.loseRoster()
		c.must(os.WriteFile(n.at.CurrentMap(), before, 0o600))
		n.Start()
		c.Must(Offline(c.Node(3), false))
		c.Settle()
	})
}

// TestG7RosterLostOffline: an offline node has lost the roster, so it knows no address of the candidates
// that came since. It follows them as soon as it is back, and takes its role again.
func TestG7RosterLostOffline(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 2}, func(t *testing.T, c *Cluster) {
		n := c.other()
		n.Crash()
		n.loseRoster()
		c.Must(Offline(n, true))
		c.Must(Candidate(c.Node(3), true))
		c.Must(Candidate(c.Node(4), true))
		c.Pass(3 * c.opts.Lease)
		n.Start()
		c.Must(Offline(n, false))
		c.Settle()
	})
}

// TestG7RosterLostAfterJoin: a node loses power before the roster of its join is on the disk. It
// fetches the roster again, although no further map is made.
func TestG7RosterLostAfterJoin(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
		n := c.Machine()
		c.Join(n)
		c.Settle()
		n.Crash()
		n.loseRoster()
		n.Start()
		c.Await(Limit, func() error {
			_, err := os.Stat(filepath.Join(n.at.MapDir(), "roster", "index"))
			return err
		})
	})
}
