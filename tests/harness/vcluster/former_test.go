package vcluster

import (
	"errors"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// formerVoters are the stolen keys of two of three voters, which have lost the role since.
type formerVoters struct {
	one, two *Loot
	held     rpc.LocalViewReply // the last view of a node that was away since then
	thief    cluster.NodeID
}

// retire takes the role from two of three voters while the last node is away.
func (c *Cluster) retire(away *Node) *formerVoters {
	c.t.Helper()
	gone := c.others(2)
	f := &formerVoters{one: gone[0].Steal(), two: gone[1].Steal(), thief: gone[0].ID}
	var err error
	f.held, err = away.View()
	c.must(err)
	away.Stop()
	st, err := c.State()
	c.must(err)
	for _, n := range c.Nodes {
		if n != away && !st.Node(n.ID).Flags.MasterCandidate {
			c.Must(Candidate(n, true))
		}
	}
	for _, n := range gone {
		c.Must(Change{ID: Candidate(n, false).ID, Node: string(n.Name), MasterCandidate: new(false)})
	}
	c.Settle()
	c.Pass(2 * c.opts.Lease)
	return f
}

// both adds the signature of the second voter.
func (f *formerVoters) both(env candmap.Envelope) candmap.Envelope {
	return candmap.Merge(env, f.two.signed(env.PayloadType, env.Payload).Signatures...)
}

// lies returns maps and a beacon that a majority of the former voters signed. The second
// map makes the thief the only voter.
func (f *formerVoters) lies() (maps []candmap.Envelope, beacon candmap.Envelope) {
	old := f.held.Map.Payload
	m, err := candmap.DecodeMap(old)
	f.one.c.must(err)
	maps = []candmap.Envelope{f.both(f.one.forge(old, f.thief)), f.both(f.one.usurp(old, f.thief))}
	return maps, f.both(f.one.beacon(old, m.At(), f.held.Map.Hash(), time.Now()))
}

// TestG3FormerVoters: a node missed that two of three voters lost their role. It returns, and
// whoever has their keys is the first to call. The node follows the others, and by itself.
func TestG3FormerVoters(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		away := c.Node(6)
		f := c.retire(away)
		maps, beacon := f.lies()
		away.Start()
		for range 20 {
			for _, m := range maps {
				_ = f.one.Call(away, rpc.Noded, rpc.MethodMapPut, "", rpc.MapDelivery{Maps: []candmap.Envelope{m}}, nil)
				v, err := away.View()
				if err == nil && v.Map.Hash() == m.Hash() {
					t.Fatal("the node follows former voters")
				}
			}
			_ = f.one.Call(away, rpc.Noded, rpc.MethodBeaconPut, "", beacon, nil)
			if v, err := away.View(); err == nil && v.Map.Hash() == f.held.Map.Hash() && v.Fresh {
				t.Fatal("former voters make the node trust its old map")
			}
			c.Pass(step)
		}
		c.Settle()
	})
}

// TestAllWereAway: all nodes were off for a week, so none knows more than the others. They
// do not wait for one another, and then follow new voters.
func TestAllWereAway(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.PowerOff()
		}
		c.Pass(7 * 24 * time.Hour)
		c.Heal()
		late := c.Nodes[4]
		for _, n := range c.Nodes[:4] {
			n.Start()
		}
		c.Await(Limit, func() error { _, err := c.one(); return err })
		gone := c.other()
		c.Must(Candidate(gone, false))
		late.Start()
		c.Settle()
		c.Await(Limit, func() error {
			for _, n := range c.Nodes {
				if s, err := n.Status(); err != nil || !s.Fresh || s.Problem != "" {
					return errors.Join(errors.New(n.Short()+": "+s.Problem), err)
				}
			}
			return nil
		})
	})
}
