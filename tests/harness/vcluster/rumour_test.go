package vcluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// cut blocks the links between a node and others, in both directions.
func (c *Cluster) cut(n *Node, others ...*Node) {
	for _, o := range others {
		c.Net.Block(n.Addr, o.Addr)
		c.Net.Block(o.Addr, n.Addr)
	}
}

// refuses returns nil if the node knows a map without the thief.
func (c *Cluster) refuses(n *Node, thief *Loot) error {
	if err := thief.State(n); cluster.CodeOf(err) != cluster.CodeNotInMap {
		return fmt.Errorf("a call of the former voter ends with: %v", err)
	}
	return nil
}

// TestG4FormerVoterByGossip: two of three voters lose their role. One node misses that: the master
// cannot reach it, and the new voters, whom it does not know, sign what gossip brings. Of the voters
// that it knows, one is off, and the other one is a former voter that knows nothing newer. The node
// refuses that one long before its lease ends.
func TestG4FormerVoterByGossip(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{Pool: 3, Lease: 5 * time.Minute}, func(t *testing.T, c *Cluster) {
		far, master, gone := c.Node(6), c.Master(), c.others(2)
		former := gone[0].Steal()
		c.Partition(far, gone[0])
		for _, n := range gone {
			c.Must(Candidate(n, false))
		}
		gone[1].Crash()
		c.must(former.State(far))
		c.cut(far, master)
		for _, n := range c.Nodes {
			if n != far && n != gone[0] {
				c.cut(gone[0], n)
			}
		}
		c.Partition() // ends the first cut
		open := c.Now()
		// The announcement may have ended during the cut. Push/pull chooses its peers at random, so only
		// the next beacon is certain, after a third of the lease.
		c.Await(2*time.Minute, func() error { return c.refuses(far, former) })
		t.Logf("refused %v after the network came back", c.Now()-open)
		c.Heal()
		gone[1].Start()
	})
}

// TestG4ChangeOfVotersIsAnnounced: a node misses a demotion, and the map with the new voters that follows
// it. The other nodes must hold a beacon of that map, or gossip has nothing to tell the node.
func TestG4ChangeOfVotersIsAnnounced(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3, Lease: 5 * time.Minute}, func(t *testing.T, c *Cluster) {
		c.Node(5).Stop()
		c.Must(Candidate(c.other(), false))
		c.Pass(5 * time.Second)
		st, err := c.State()
		c.must(err)
		v, err := c.Node(4).View()
		if c.must(err); len(st.Voters()) != 3 || v.Beacon == nil {
			t.Errorf("%d voters; node4 has a beacon: %t", len(st.Voters()), v.Beacon != nil)
		}
		c.Node(5).Start()
	})
}

// flood replaces the daemons of a candidate by a gossip member that announces maps which do not
// exist, each newer than the last one, until end is called.
func (c *Cluster) flood(n *Node) (end func()) {
	c.t.Helper()
	loot := n.Steal()
	v, err := n.View()
	c.must(err)
	alone := loot.usurp(v.Map.Payload, n.ID)
	mine, err := candmap.Genesis(alone, alone.Hash())
	c.must(err)
	key, err := os.ReadFile(filepath.Join(n.at.NodeDir(), "gossip.key"))
	c.must(err)
	n.Crash()
	n.Host.Start()
	g, err := gossip.New(gossip.Config{
		Self: n.ID, BindAddr: n.Addr, Port: cluster.DefaultPorts.Gossip, Key: cluster.NewSecret(key[:gossip.KeySize]),
		Holder: usurper{mine, v}, Network: n.Host,
	})
	c.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { _ = g.Run(ctx) })
	all.Go(func() {
		for at := mine.At(); ctx.Err() == nil; at = next(at) {
			g.Announce(loot.beacon(v.Map.Payload, at, mine.Hash, time.Now()))
			c.Pass(100 * time.Millisecond)
		}
	})
	return func() { cancel(); all.Wait() }
}

// TestG4FormerVoterFloods: a voter announces invented maps, so that a node which the master cannot
// reach does not notice the real one that takes its role away. The node notices it all the same.
func TestG4FormerVoterFloods(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3, Lease: 5 * time.Minute}, func(t *testing.T, c *Cluster) {
		far, hostile := c.Node(5), c.others(1)[0]
		loot := hostile.Steal()
		end := c.flood(hostile)
		c.Pass(time.Minute)
		c.cut(far, c.Master())
		c.must(loot.State(far))
		began := c.Now()
		c.Must(Candidate(hostile, false))
		c.Await(time.Minute, func() error { return c.refuses(far, loot) })
		t.Logf("refused %v after the command", c.Now()-began)
		end()
		hostile.Host.Stop()
		c.Heal()
		hostile.Start()
	})
}
