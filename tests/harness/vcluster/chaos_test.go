package vcluster

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// TestG7Chaos makes random changes and random faults on random nodes. The reports of jobs
// must be true at that moment. When all nodes run and are connected again, the cluster
// must recover. Each second series of changes has failover-by=master, and each third has slow disks,
// which need raft's time limits of production.
func TestG7Chaos(t *testing.T) {
	suite.Require(t, suite.Slow)
	count := 3
	if every {
		count = 50
	}

	Run(t, 5, Options{Timing: consensus.DefaultTiming, Lease: 12 * time.Second}, func(t *testing.T, c *Cluster) {
		disks := NewRand(t) // leaves the seed's changes and faults as they are
		for i := range count {
			s := &chaosSeries{Cluster: c}
			if i > 0 {
				by := []cluster.FailoverBy{cluster.FailoverByVoters, cluster.FailoverByMaster}[i%2]
				c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: by})
			}

			if name := fmt.Sprintf("series %d", i); i%3 == 2 {
				s.playOnSlowDisks(name, disks)
				c.recover(name + ", after the election")
			} else {
				s.playChanges(name, 4)
			}
		}
	})
}

// chaosSeries is a few changes with faults, after which the cluster must recover.
type chaosSeries struct {
	*Cluster
	stopped []func() // each starts a masterd again
}

func (c *chaosSeries) playChanges(name string, count int) {
	c.t.Helper()
	for range count {
		c.chaos(c.rand)
	}

	for _, start := range c.stopped {
		start()
	}
	c.recover(name)
}

// playOnSlowDisks plays changes on disks that sync in 0 to 0.5 s. Then the master fails, and the
// others must elect one within a minute (G11).
func (c *chaosSeries) playOnSlowDisks(name string, r *rand.Rand) {
	c.t.Helper()
	syncs := []time.Duration{0, 0, 250 * time.Millisecond, 500 * time.Millisecond, 500 * time.Millisecond}
	for i, node := range r.Perm(len(c.Nodes)) {
		defer c.Nodes[node].SlowSyncs(syncs[i])()
	}
	c.playChanges(name, 2)

	c.Pass(5 * time.Second) // raft's voters may follow those of the map
	st, err := c.State()
	c.must(err)
	if len(st.Voters()) < 3 {
		c.t.Logf("%s: no election, because only the master votes", name)
		return
	}

	c.Master().PowerOff()
	c.Master()
}

// chaos makes one change, and causes a fault meanwhile.
func (c *chaosSeries) chaos(r *rand.Rand) {
	c.t.Helper()
	target := c.Nodes[r.IntN(len(c.Nodes))]
	ch := c.anything(r, target)
	for _, m := range c.Masters() {
		if id, err := c.SubmitTo(m, ch); err == nil {
			c.Pass(time.Duration(r.IntN(40)) * step)
			c.anyhow(r)
			c.watch(id, ch, target)
			return
		}
	}
	c.Pass(time.Second)
	c.anyhow(r)
}

func (c *Cluster) anything(r *rand.Rand, n *Node) Change {
	switch r.IntN(6) {
	case 0:
		return Offline(n, true)
	case 1:
		return Offline(n, false)
	case 2, 3:
		return Candidate(n, false)
	default:
		return Candidate(n, true)
	}
}

// anyhow causes a random fault on a node.
func (c *chaosSeries) anyhow(r *rand.Rand) {
	n := c.Nodes[r.IntN(len(c.Nodes))]
	switch r.IntN(6) {
	case 0:
		if n.Up() {
			n.Crash()
		} else {
			n.Start()
		}
	case 1:
		if n.Up() {
			n.Restart()
		}
	case 2:
		if n.Up() {
			n.PowerOff()
		}
	case 3:
		c.Partition(n, c.Nodes[r.IntN(len(c.Nodes))])
	case 4:
		c.Heal()
	case 5:
		if n.Up() {
			c.stopped = append(c.stopped, n.StopMasterd())
		}
	}
	c.Pass(time.Duration(r.IntN(3000)) * time.Millisecond)
}

// watch follows a job for a while. If the job succeeds, all nodes that it does not report must
// use the change.
func (c *Cluster) watch(id int64, ch Change, target *Node) {
	c.t.Helper()
	for range 100 {
		for _, m := range c.Masters() {
			st, err := m.Masterd().State()
			if err != nil || st.Jobs[id] == nil || !st.Jobs[id].Status.Ended() {
				continue
			}
			if st.Jobs[id].Status == state.JobSuccess {
				c.effective(st, st.Jobs[id], ch, target)
			}
			return
		}
		c.Pass(poll)
	}
}

// effective checks G4: a node that is not in the job's report no longer trusts the
// demoted node, neither for calls nor for SSH.
func (c *Cluster) effective(st *state.State, j *state.Job, ch Change, target *Node) {
	c.t.Helper()
	in := st.Node(target.ID)
	if in == nil || in.Flags.MasterCandidate || len(j.Progress) == 0 {
		return // the job changed nothing, or took no role away
	}
	key, err := os.ReadFile(target.at.SSHPublicKey())
	if err != nil {
		key = nil // the key is destroyed
	}
	for _, n := range c.Up() {
		listed := slices.ContainsFunc(j.Unreachable, func(u state.Unreachable) bool { return u.Node == string(n.Name) })
		if listed || st.Node(n.ID).Flags.Offline {
			continue
		}
		if m := n.onDisk(); m == nil || entryOf(m, target.ID) != nil {
			c.t.Errorf("job %d %+v succeeded, and %s, which it does not name, still has the node in its map", j.ID, ch, n.Short())
		}
		text, err := os.ReadFile(n.AuthorizedKeys())
		if err == nil && key != nil && bytes.Contains(text, bytes.Fields(key)[1]) {
			c.t.Errorf("job %d %+v succeeded, and %s, which it does not name, still authorizes the node's key", j.ID, ch, n.Short())
		}
	}
}

// onDisk reads the map that a node has saved, or returns nil.
func (n *Node) onDisk() *candmap.Map {
	text, err := os.ReadFile(n.at.CurrentMap())
	if err != nil {
		return nil
	}
	env, err := candmap.ParseEnvelope(text)
	if err != nil {
		return nil
	}
	m, err := candmap.DecodeMap(env.Payload)
	if err != nil {
		return nil
	}
	return m
}

// recover ends all faults, and waits until the cluster recovers by itself.
func (c *Cluster) recover(when string) {
	c.t.Helper()
	c.Heal()
	for _, n := range c.Nodes {
		if !n.Up() {
			n.Start()
		}
	}
	c.Master() // within a minute (G11)
	if err := c.within(3*Limit, c.Check); err != nil {
		c.t.Fatalf("%s: not settled: %v", when, err)
	}
	for _, n := range c.Nodes {
		st, err := c.State()
		c.must(err)
		if st.Role(n.ID) == cluster.RoleOffline {
			c.setOnline(n)
		}
	}
	if err := c.within(Limit, c.Check); err != nil {
		c.t.Fatalf("%s, with all nodes online: not settled: %v", when, err)
	}
}

// setOnline sets a node online as soon as its noded serves. Start does not wait for that, and Check
// leaves offline nodes out.
func (c *Cluster) setOnline(n *Node) {
	c.t.Helper()
	c.Await(Limit, waittest.Check(n.run.ready.Load))
	c.Must(Offline(n, false))
}

// TestOnlineAfterFault: an offline node misses a change of master, and has a fault. As soon as its noded
// serves, the first command sets it online.
func TestOnlineAfterFault(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, disturb := range disturbances {
		t.Run(what, func(t *testing.T) {
			suite.KeepInCI(t, what == "power")
			Run(t, 4, Options{}, func(_ *testing.T, c *Cluster) {
				away := c.other()
				c.Must(Offline(away, true))
				c.Settle()
				c.moveMaster(what)
				disturb(c, away)
				c.setOnline(away)
				c.Settle()
			})
		})
	}
}
