package vcluster

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"

	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// manyStep is a change with several steps, and its expected result.
type manyStep struct {
	name    string
	prepare func(c *Cluster)
	change  func(c *Cluster) Change
	reached func(c *Cluster, st *state.State) error
	inCI    bool
}

// pool returns a change of the candidate pool's size.
func pool(n int) Change { return Change{ID: opcode.ClusterSetParams, Pool: n} }

// manySteps are changes of a cluster with five nodes. The first three are candidates.
var manySteps = []manyStep{
	{
		name:   "offline",
		inCI:   true,
		change: func(c *Cluster) Change { return Offline(c.other(), true) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Flags.Offline }, 1)
		},
	},
	{
		name:    "online",
		inCI:    true,
		prepare: func(c *Cluster) { c.Must(Offline(c.other(), true)); c.Settle() },
		change: func(c *Cluster) Change {
			st, err := c.State()
			c.must(err)
			for _, n := range st.SortedNodes() {
				if n.Flags.Offline {
					return Offline(c.ByID(n.UUID), false)
				}
			}
			c.t.Fatal("no node is offline")
			return Change{}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 4, func(n *state.Node) bool { return n.Flags.Offline || n.WasCandidate }, 0)
		},
	},
	{
		name: "drain",
		change: func(c *Cluster) Change {
			return Change{ID: opcode.NodeSetParams, Node: string(c.other().Name), Drained: new(true), AutoPromote: true}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Flags.Drained }, 1)
		},
	},
	{
		name:   "pool",
		change: func(*Cluster) Change { return pool(5) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 5, func(*state.Node) bool { return st.Params.CandidatePoolSize == 5 }, 5)
		},
	},
	{
		name:   "remove",
		inCI:   true,
		change: func(c *Cluster) Change { return Remove(c.other()) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(*state.Node) bool { return true }, 4)
		},
	},
	{
		name: "rename",
		change: func(c *Cluster) Change {
			return Change{ID: opcode.NodeRename, Node: c.other().ID.String(), NewName: "web.vc.test"}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Name == "web.vc.test" }, 1)
		},
	},
	{
		name: "address",
		change: func(c *Cluster) Change {
			n := c.other()
			return Change{ID: opcode.NodeSetParams, Node: n.ID.String(), Addresses: []netip.Addr{n.Addr, elsewhere(n)}, Force: true}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return len(n.Addresses) == 2 }, 1)
		},
	},
	{
		name:   "readd",
		change: func(c *Cluster) Change { return Change{ID: opcode.NodeReadd, Node: c.other().ID.String()} },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 2, func(n *state.Node) bool { return n.Flags.Offline }, 1)
		},
	},
}

// counts checks the number of candidates, and of nodes of another kind.
func counts(st *state.State, candidates int, kind func(*state.Node) bool, want int) error {
	got := 0
	for _, n := range st.Nodes {
		if kind(n) {
			got++
		}
	}
	if len(st.Candidates()) != candidates || got != want {
		return fmt.Errorf("%d candidates, want %d; %d other nodes, want %d", len(st.Candidates()), candidates, got, want)
	}
	return nil
}

// TestChangeOfAnElectedNode repeats each change of a node after that node has become the master,
// which elections in TestG11Sweep cause only sometimes.
func TestChangeOfAnElectedNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, s := range manySteps {
		if s.prepare != nil { // its node is offline, and cannot be elected
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			suite.KeepInCI(t, s.inCI)
			Run(t, 5, Options{}, func(_ *testing.T, c *Cluster) {
				change, former := s.change(c), c.Master()
				c.moveMaster(s.name) // to the node of the change
				disturbances["crash"](c, former)
				c.settled(s.name)
				c.again(s.name, change)
				c.settled(s.name)
				st, err := c.State()
				c.must(err)
				c.must(s.reached(c, st))
			})
		})
	}
}

// again repeats a change that was refused or lost. If the election chose its node, that node first
// hands the role over, as an administrator would make it do.
func (c *Cluster) again(what string, ch Change) {
	c.t.Helper()
	if m := c.Master(); string(m.Name) == ch.Node || m.ID.String() == ch.Node {
		c.moveMaster(what)
	}
	if j := c.Do(ch); j.Status != state.JobSuccess {
		text, err := json.Marshal(j.OpResult)
		c.must(err)
		c.t.Errorf("%s, and again: %s %s", what, j.Status, text)
	}
}

// moveMaster gives the master's role to another candidate, as soon as that one follows the log.
func (c *Cluster) moveMaster(what string) {
	c.t.Helper()
	next := c.other()
	c.Await(Limit, func() error { _, err := next.Masterd().State(); return err })
	if _, err := c.Master().failover(string(next.Name)); err != nil {
		c.t.Fatalf("%s: the handover: %v", what, err)
	}
	c.settled(what + ", after the handover")
}
