package vcluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/noded/system"
	"rolekey/tests/harness/memnet"
	"rolekey/tests/harness/waittest"
)

// Defaults of Options. Raft uses longer intervals than in production. In virtual time, messages
// cost time on this machine, but waiting does not.
var (
	defaultTiming = consensus.Timing{
		Heartbeat: time.Second, Election: time.Second, LeaderLease: 800 * time.Millisecond,
		Commit: 200 * time.Millisecond, Hung: 5 * time.Second,
	}
	defaultLease   = 6 * time.Second
	defaultLatency = time.Millisecond
	defaultPool    = 3
)

// Limit is the time limit, in virtual time, for a cluster to settle.
const Limit = 60 * time.Second

// Options holds the differences from a default cluster.
type Options struct {
	Timing  consensus.Timing
	Latency time.Duration // in one direction; negative: none
	Lease   time.Duration
	SSHDays int // ssh_lease in days; zero: one
	Pool    int // candidate_pool_size
	Policy  cluster.Policy
	Reach   cluster.SSHReach

	Recovery string // age recipient of the recovery key; "": no recovery key

	// SmallDisks gives each node a disk of its own, which Full fills for both daemons. Only root can
	// have them; for others, Full stops only raft.
	SmallDisks bool

	realTime bool // outside of a bubble, for a cluster that serves all inputs of a fuzz target
}

func (o Options) withDefaults() Options {
	if o.Timing == (consensus.Timing{}) {
		o.Timing = defaultTiming
	}
	if o.Latency == 0 {
		o.Latency = defaultLatency
	}
	if o.Lease == 0 {
		o.Lease = defaultLease
	}
	if o.SSHDays == 0 {
		o.SSHDays = 1
	}
	if o.Pool == 0 {
		o.Pool = defaultPool
	}
	return o
}

// Cluster is a group of nodes. The first one created the Rolekey cluster.
type Cluster struct {
	Net   *memnet.Network
	Nodes []*Node

	dropped sync.Map // of netip.AddrPort: a firewall drops new RPC connections from other nodes

	t     testing.TB
	opts  Options
	inner *memnet.Network // the unix sockets
	dir   string
	sshd  string
	start time.Time
	logs  *logs
	rand  *rand.Rand // for the goroutine of the test only

	processes system.ProcDir // empty, because no process of this machine belongs to a node
	waiting   chan struct{}  // held during synctest.Wait, which allows one caller at a time

	recovery []byte // file with the private recovery key
}

// Run creates a cluster of n nodes in a synctest bubble, runs the scenario in it, and
// then checks that nothing is left half done.
func Run(t *testing.T, n int, o Options, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	seedKeys(t)
	synctest.Test(t, func(t *testing.T) {
		c := New(t, n, o)
		scenario(t, c)
		c.Settle()
		c.CheckForks()
	})
}

// seedKeys derives keys and UUIDs from the test's seed, because UUIDs decide who asks for votes first.
// The source is global, so parallel tests keep random keys. Package testing reveals such a test only by a panic.
func seedKeys(t *testing.T) {
	seed := NewRand(t).Uint64()
	defer func() { _ = recover() }()
	cryptotest.SetGlobalRandom(t, seed)
}

// New creates a cluster of n nodes in a bubble, and waits until it has settled. The first node
// creates it, and the others join one after the other. The cluster ends with the test.
func New(t testing.TB, n int, o Options) *Cluster {
	t.Helper()
	c := Machines(t, n, o)
	c.Init(c.Nodes[0])
	for _, node := range c.Nodes[1:] {
		c.Join(node)
	}
	c.Settle()
	return c
}

// Machines creates n nodes that run both daemons and are in no cluster.
func Machines(t testing.TB, n int, o Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, opts: o.withDefaults(), rand: NewRand(t), Net: memnet.New(), inner: memnet.New(), start: time.Now(), logs: newLogs(), waiting: make(chan struct{}, 1)}
	if c.opts.Latency > 0 {
		c.Net.SetLatency(c.opts.Latency)
	}
	c.dir = folder(t)
	c.sshd = filepath.Join(c.dir, "sshd")
	// noded only runs it to read its version.
	c.must(os.WriteFile(c.sshd, []byte("#!/bin/sh\necho OpenSSH_9.9p1\n"), 0o755))
	c.processes = system.ProcDir(filepath.Join(c.dir, "proc"))
	c.must(os.Mkdir(string(c.processes), 0o755))
	t.Cleanup(c.close)
	for i := range n {
		c.Nodes = append(c.Nodes, c.newNode(i+1))
	}
	for _, node := range c.Nodes {
		node.Start()
	}
	return c
}

// folder returns a folder, in memory if possible, because raft syncs often.
func folder(t testing.TB) string {
	const shm = "/dev/shm"
	if info, err := os.Stat(shm); err != nil || !info.IsDir() {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(shm, "rolekey-vcluster-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func (c *Cluster) close() {
	if c.t.Failed() {
		c.t.Log(c.logs.text())
	}
	for _, n := range c.Nodes {
		n.stop()
	}
	for _, n := range c.Nodes {
		if n.small != nil {
			n.small.close()
		}
	}
	c.Net.Close()
	c.inner.Close()
	for _, n := range c.Nodes {
		n.local.Close()
		pageCaches.Delete(n.at.Root)
	}
	if c.opts.realTime {
		return
	}
	// memberlist continues its probes for some seconds after its shutdown.
	time.Sleep(time.Minute) // why-sleep: virtual time; there is no event at their end
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Now returns the age of the cluster.
func (c *Cluster) Now() time.Duration { return time.Since(c.start) }

// Pass lets virtual time pass, and the daemons finish the work of the last moment.
func (c *Cluster) Pass(d time.Duration) {
	time.Sleep(d) // why-sleep: this is the only way to let virtual time pass
	c.awaitIdle()
}

// awaitIdle returns when the daemons have nothing more to do in this moment of virtual time. What a
// test sees then does not depend on how fast its goroutine runs.
func (c *Cluster) awaitIdle() {
	if c.opts.realTime {
		return
	}
	c.waiting <- struct{}{}
	defer func() { <-c.waiting }()
	synctest.Wait()
}

// poll is the virtual time between two checks of a condition.
const poll = 50 * time.Millisecond

// Await waits until cond returns nil, and fails the test after the limit. It calls cond while the
// daemons are idle.
func (c *Cluster) Await(limit time.Duration, cond func() error) {
	c.t.Helper()
	if err := c.within(limit, cond); err != nil {
		c.t.Fatalf("at %v, after %v: %v", c.Now(), limit, err)
	}
}

func (c *Cluster) within(limit time.Duration, cond func() error) error {
	_, err := waittest.Wait{Limit: limit, Every: poll}.Poll(context.Background(), func() error {
		c.awaitIdle()
		return cond()
	})
	return err
}

// Partition cuts the nodes off from all others, but not from each other. Data on its way
// arrives after Heal.
func (c *Cluster) Partition(nodes ...*Node) {
	var group []netip.Addr
	for _, n := range nodes {
		group = append(group, n.Addr)
	}
	c.Net.Partition(group)
}

// Heal ends all partitions.
func (c *Cluster) Heal() { c.Net.Heal() }

// Up returns the nodes whose daemons are running.
func (c *Cluster) Up() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Up() })
}

// Node returns the node with this number in its name.
func (c *Cluster) Node(i int) *Node { return c.Nodes[i-1] }

// ByID returns the node with this UUID, or nil.
func (c *Cluster) ByID(id cluster.NodeID) *Node {
	for _, n := range c.Nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// Masters returns the nodes that work as master.
func (c *Cluster) Masters() []*Node {
	return slices.DeleteFunc(c.Up(), func(n *Node) bool { return n.ready() != nil })
}

// one returns the only master.
func (c *Cluster) one() (*Node, error) {
	m := c.Masters()
	if len(m) == 1 {
		return m[0], nil
	}
	names := []string{}
	var reasons []error
	for _, n := range c.Up() {
		if err := n.ready(); err == nil {
			names = append(names, n.Short())
		} else {
			reasons = append(reasons, fmt.Errorf("%s: %w", n.Short(), err))
		}
	}
	return nil, fmt.Errorf("%d masters [%s]: %w", len(m), strings.Join(names, " "), errors.Join(reasons...))
}

// Master waits until there is exactly one master, and returns it.
func (c *Cluster) Master() *Node {
	c.t.Helper()
	var m *Node
	c.Await(Limit, func() (err error) {
		m, err = c.one()
		return err
	})
	return m
}
