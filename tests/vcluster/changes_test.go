package vcluster

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"rolekey/internal/testing/suite"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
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
		name:   "offline, and another in its place",
		inCI:   true,
		change: func(c *Cluster) Change { return Offline(c.other(), true) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Flags.Offline }, 1)
		},
	},
	{
		name:    "online, and a candidate again",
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
		name: "drained, and another in its place",
		change: func(c *Cluster) Change {
			return Change{ID: opcode.NodeSetParams, Node: string(c.other().Name), Drained: new(true), AutoPromote: true}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Flags.Drained }, 1)
		},
	},
	{
		name:   "a larger pool",
		change: func(*Cluster) Change { return pool(5) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 5, func(*state.Node) bool { return st.Params.CandidatePoolSize == 5 }, 5)
		},
	},
	{
		name:   "removed, and another in its place",
		inCI:   true,
		change: func(c *Cluster) Change { return Remove(c.other()) },
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(*state.Node) bool { return true }, 4)
		},
	},
	{
		name: "renamed",
		change: func(c *Cluster) Change {
			return Change{ID: opcode.NodeRename, Node: c.other().ID.String(), NewName: "web.vc.test"}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return n.Name == "web.vc.test" }, 1)
		},
	},
	{
		name: "a second address",
		change: func(c *Cluster) Change {
			n := c.other()
			return Change{ID: opcode.NodeSetParams, Node: n.ID.String(), Addresses: []netip.Addr{n.Addr, elsewhere(n)}, Force: true}
		},
		reached: func(_ *Cluster, st *state.State) error {
			return counts(st, 3, func(n *state.Node) bool { return len(n.Addresses) == 2 }, 1)
		},
	},
	{
		name:   "about to be added again",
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

// TestG7EveryChange disturbs the master during each change that has several steps. A
// committed change is always completed, by whichever node is then master.
func TestG7EveryChange(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, s := range manySteps {
		for what, disturb := range disturbances {
			t.Run(s.name+"/"+what, func(t *testing.T) {
				suite.KeepInCI(t, s.inCI && what == "crash")
				for k := 0; k < 1 || every && k < 40; k++ {
					after := time.Duration(NewRand(t).IntN(40)) * step
					if every {
						after = time.Duration(k) * step
					}
					Run(t, 5, Options{}, func(_ *testing.T, c *Cluster) { c.disturbMaster(s, after, disturb) })
				}
			})
		}
	}
}

// TestChangeOfAnElectedNode repeats each change of a node after that node has become the master,
// which elections in TestG7EveryChange cause only sometimes.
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

// disturbMaster makes the change, and disturbs the master after the given time.
func (c *Cluster) disturbMaster(s manyStep, after time.Duration, disturb func(*Cluster, *Node)) {
	c.t.Helper()
	if s.prepare != nil {
		s.prepare(c)
	}
	change, master := s.change(c), c.Master()
	daemon, first := master.Masterd(), c.nextJob()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = c.submit(daemon, change) // the master may die before it answers
	}()
	c.Pass(after)
	disturb(c, master)
	<-ended
	what := fmt.Sprintf("%s, %v after the request", s.name, after)
	c.settled(what)
	st, err := c.State()
	c.must(err)
	if st.Jobs[first] == nil { // the job is not in the log, so the client got no promise
		c.again(what, change)
	} else if j := c.Job(first); j.Status != state.JobSuccess {
		c.again(what, change)
	}
	c.settled(what + ", in the end")
	st, err = c.State()
	c.must(err)
	if err := s.reached(c, st); err != nil {
		c.t.Errorf("%s: %v", what, err)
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
