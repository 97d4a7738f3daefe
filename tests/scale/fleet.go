package scale

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/vcluster"
	"rolekey/tests/harness/waittest"
)

// The network of all measurements.
const (
	latency = 500 * time.Microsecond // in one direction
	rate    = 1_000_000_000 / 8      // bytes a second that a machine can send
)

// whole is the number of nodes with both daemons. All but the last one vote, and that one is
// promoted and demoted.
const whole = 4

// patience is the virtual time in which everything must happen.
const patience = 10 * time.Minute

// fleet is a cluster of whole and light nodes.
type fleet struct {
	*vcluster.Cluster
	t      *testing.T
	env    *env
	lights []*light
	out    *outside // for profiles
}

// fleetOptions describe a fleet.
type fleetOptions struct {
	size    int
	gossips bool // the light nodes do
	scoped  bool // it has as many people, keys and scopes as it may
	spare   int  // more whole nodes, without a role
	people  int  // without a scope
}

// newFleet makes a cluster in a synctest bubble.
func newFleet(t *testing.T, o fleetOptions) *fleet {
	t.Helper()
	f := &fleet{t: t, Cluster: vcluster.Machines(t, whole+o.spare, vcluster.Options{Timing: consensus.DefaultTiming, Pool: whole - 1, Lease: 2 * time.Minute, Latency: latency})}
	f.Net.SetRate(rate)
	c := &crowd{size: o.size - len(f.Nodes), scoped: o.scoped, people: o.people}
	f.found(c)
	for _, n := range f.Nodes[1:] {
		f.Join(n)
	}
	f.Pass(breath)
	f.Settle()
	f.start(c, o.gossips)
	return f
}

// found creates the cluster with one node, and puts the crowd into its state.
func (f *fleet) found(c *crowd) {
	f.t.Helper()
	first := f.Nodes[0]
	f.Init(first)
	f.Settle()
	v, err := first.View()
	f.must(err)
	first.Stop()
	f.must(kit.EditState(first.Paths(), seal.Context{Cluster: v.Cluster, Node: v.Node, Incarnation: v.Incarnation}, c.join))
	first.Start()
	f.Settle()
}

// start starts the light nodes with the map in force, and waits until the master has heard
// of all.
func (f *fleet) start(c *crowd, gossips bool) {
	f.t.Helper()
	v, err := f.Master().View()
	f.must(err)
	f.env = &env{net: f.Net, roots: c.roots, all: newRosters(), dir: f.t.TempDir(), gossipKey: c.gossip, start: time.Now(), first: v.Map, docs: v.Docs}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, m := range c.members {
		n, err := newLight(ctx, f.env, m)
		f.must(err)
		f.lights = append(f.lights, n)
		running.Go(func() {
			if err := n.run(ctx, gossips); err != nil && ctx.Err() == nil {
				f.t.Errorf("%s: %v", n.name, err)
			}
		})
	}
	f.t.Cleanup(func() { cancel(); running.Wait() }) // before the cluster's own end
	f.steady()
	if gossips {
		f.Await(patience, f.acquainted)
		f.awaitRest()
	}
}

// acquainted returns nil if gossip connects all nodes.
func (f *fleet) acquainted() error {
	for _, n := range f.lights {
		alive := 0
		for _, m := range n.feed.Members() {
			if m.State == gossip.StateAlive {
				alive++
			}
		}
		if alive < len(f.lights)+len(f.Nodes) {
			return fmt.Errorf("gossip connects %s with %d nodes", n.name, alive)
		}
	}
	return nil
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// breath is the virtual time before the first look at a cluster, because a look takes longer
// than what it looks at.
const breath = 10 * time.Second

// steady waits until the master knows that all nodes follow the newest map.
func (f *fleet) steady() {
	f.t.Helper()
	f.Pass(breath)
	f.Await(patience, func() error {
		master := f.Master().Masterd()
		st, err := master.State()
		if err != nil {
			return err
		}
		for _, n := range master.Nodes() {
			if !n.Reachable || n.Version != st.Head().Version || !n.Fresh {
				return fmt.Errorf("%s holds map %s, reachable: %t, fresh: %t: %s", st.NameOf(n.Node), n.Version, n.Reachable, n.Fresh, n.Problem)
			}
		}
		return f.Check() // this takes the longest
	})
}

// last is the node whose role changes.
func (f *fleet) last() *vcluster.Node { return f.Nodes[whole-1] }

// promote makes the last node a candidate, and waits until it has all its tasks.
func (f *fleet) promote() {
	f.t.Helper()
	f.Must(vcluster.Candidate(f.last(), true))
	f.steady()
	f.must(f.ask(f.last().Steal(), f.lights[0]))
}

// demote takes the role from the last node. It returns how long each light node still
// served it, the shortest time first, and how long the job took. At its end no packets are
// lost any more.
func (f *fleet) demote() (served []time.Duration, job time.Duration) {
	f.t.Helper()
	stolen := f.last().Steal()
	began := time.Now()
	id := f.submitDemotion(f.last())
	served = f.awaitRefusals(began)
	j := f.Job(id)
	if j.Status != state.JobSuccess {
		f.t.Errorf("demotion: %s: %s", j.Status, j.Error)
	}
	f.Net.SetLoss(0, 0)
	for i := 0; i < len(f.lights); i += max(1, len(f.lights)/20) {
		if err := f.ask(stolen, f.lights[i]); cluster.CodeOf(err) != cluster.CodeNotInMap {
			f.t.Errorf("%s, asked with the keys of the demoted node: %v", f.lights[i].name, err)
		}
	}
	return served, j.End.Sub(began)
}

// submitDemotion has the light nodes watch a candidate, and requests its demotion.
func (f *fleet) submitDemotion(candidate *vcluster.Node) int64 {
	f.t.Helper()
	for _, n := range f.lights {
		n.watch(listsCandidate(candidate.ID))
	}
	id, err := f.SubmitTo(f.Master(), vcluster.Candidate(candidate, false))
	f.must(err)
	return id
}

// listsCandidate returns a function that reports whether a map lists a node.
func listsCandidate(id cluster.NodeID) func(*candmap.Map) bool {
	return func(m *candmap.Map) bool {
		return slices.ContainsFunc(m.Candidates, func(c candmap.Candidate) bool { return c.UUID == id })
	}
}

// awaitRefusals returns how long after a time each light node began to refuse, the shortest first.
func (f *fleet) awaitRefusals(began time.Time) (served []time.Duration) {
	f.t.Helper()
	f.awaitClosely(func() error {
		for _, n := range f.lights {
			if n.refusedAt().IsZero() {
				return fmt.Errorf("%s does not refuse yet", n.name)
			}
		}
		return nil
	})
	for _, n := range f.lights {
		served = append(served, n.refusedAt().Sub(began))
	}
	slices.Sort(served)
	return served
}

// awaitClosely waits for a condition, and returns before the next packet can follow.
func (f *fleet) awaitClosely(cond func() error) {
	f.t.Helper()
	_, err := waittest.Wait{Limit: patience, Every: latency}.Poll(f.t.Context(), cond)
	f.must(err)
}

// ask makes a call that only candidates may make.
func (f *fleet) ask(with *vcluster.Loot, n *light) error {
	return with.Call(&vcluster.Node{Addr: n.addr}, rpc.Noded, rpc.MethodState, "", nil, nil)
}
