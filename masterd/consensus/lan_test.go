package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/waittest"
)

// lan connects the nodes of a test in memory. It drops messages to and from a node that
// is cut off, as a firewall does.
type lan struct {
	mu    sync.Mutex
	nodes map[raft.ServerID]*Node
	cut   map[raft.ServerID]bool
	sent  map[string]int // messages by name
	evil  raft.ServerID  // answers all messages with a higher term
	lied  atomic.Int64   // how often it did so
	slow  atomic.Int64   // delay of a message in nanoseconds

	unreachable raft.ServerID // refuses the connections of those who ask for its stance

	rules  atomic.Pointer[Rules]
	master atomic.Value  // raft.ServerID: the map's master
	claims atomic.Uint64 // the term of evil's answers

	rejects atomic.Bool // connections to nodes that are cut off are refused, as if nothing listened there
	hooks   Hooks       // for all nodes

	// lose, if set, decides whether an answer is lost.
	lose func(to raft.ServerID, message string, body []byte) bool
}

func newLAN() *lan {
	l := &lan{nodes: map[raft.ServerID]*Node{}, cut: map[raft.ServerID]bool{}, sent: map[string]int{}}
	l.hooks.Ask = l.stance
	l.hooks.Rules = func() Rules { return *l.rules.Load() }
	l.rules.Store(&Rules{Majority: true})
	l.hooks.Voters = l.voters
	l.hooks.Master = func() raft.ServerID { id, _ := l.master.Load().(raft.ServerID); return id }
	l.claims.Store(1 << 60)
	return l
}

// stance asks a node for its stance. If the node has ended, the connection is refused.
func (l *lan) stance(_ context.Context, id raft.ServerID) (Stance, error) {
	time.Sleep(time.Duration(l.slow.Load())) // why-sleep: virtual time
	l.mu.Lock()
	n, refused := l.nodes[id], id == l.unreachable
	l.mu.Unlock()
	if n == nil || refused || l.rejects.Load() {
		return Stance{}, syscall.ECONNREFUSED
	}
	return n.Stance(), nil
}

// voters returns the voters as the node with the longest log knows them. The map would tell
// them.
func (l *lan) voters() (ids []raft.ServerID) {
	l.mu.Lock()
	nodes := slices.Collect(maps.Values(l.nodes))
	l.mu.Unlock()
	last := uint64(0)
	for _, n := range nodes {
		if n != nil && n.LastIndex() > last {
			ids, last = n.listVoters(), n.LastIndex()
		}
	}
	return ids
}

func (l *lan) set(id raft.ServerID, n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes[id] = n
}

func (l *lan) cutOff(id raft.ServerID, yes bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut[id] = yes
}

// hangUp closes the connections of a node.
func (l *lan) hangUp(id raft.ServerID) {
	l.mu.Lock()
	nodes := slices.Collect(maps.Values(l.nodes))
	l.mu.Unlock()
	gone, _, _ := ParseServerID(id)
	for _, n := range nodes {
		if n != nil {
			n.Left(gone)
		}
	}
}

func (l *lan) count(message string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sent[message]
}

// port is the Sender of one node.
type port struct {
	lan  *lan
	from raft.ServerID
}

func (p port) Send(ctx context.Context, to raft.ServerID, message string, body []byte) ([]byte, error) {
	p.lan.mu.Lock()
	p.lan.sent[message]++
	n, cut, evil := p.lan.nodes[to], p.lan.cut[to] || p.lan.cut[p.from], to == p.lan.evil
	p.lan.mu.Unlock()
	time.Sleep(time.Duration(p.lan.slow.Load())) // why-sleep: virtual time
	if cut {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if evil {
		p.lan.lied.Add(1)
		return json.Marshal(raft.AppendEntriesResponse{Term: p.lan.claims.Load()})
	}
	if n == nil {
		return nil, errors.New("connection refused")
	}
	answer, err := handle(ctx, n, p.from, message, body)
	if p.lan.lose != nil && p.lan.lose(to, message, body) {
		return nil, errors.New("connection reset")
	}
	return answer, err
}

// hangDisk is a disk in memory that can hang. Writes then wait until it is released.
type hangDisk struct {
	*raft.InmemStore
	mu   sync.Mutex
	hung chan struct{} // nil: it does not hang

	isFull atomic.Bool  // the log takes no entry
	writes atomic.Int64 // writes to the log, each with any number of entries
	delay  atomic.Int64 // duration of each write in nanoseconds
}

func newHangDisk() *hangDisk { return &hangDisk{InmemStore: raft.NewInmemStore()} }

func (d *hangDisk) hang() (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hung := make(chan struct{})
	d.hung = hung
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hung = nil
		close(hung)
	})
}

func (d *hangDisk) wait() {
	d.mu.Lock()
	hung := d.hung
	d.mu.Unlock()
	if hung != nil {
		<-hung
	}
	time.Sleep(time.Duration(d.delay.Load())) // why-sleep: virtual time
}

func (d *hangDisk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }
func (d *hangDisk) StoreLogs(l []*raft.Log) error {
	d.wait()
	if d.isFull.Load() {
		return syscall.ENOSPC
	}
	d.writes.Add(1)
	return d.InmemStore.StoreLogs(l)
}
func (d *hangDisk) Set(k, v []byte) error { d.wait(); return d.InmemStore.Set(k, v) }
func (d *hangDisk) SetUint64(k []byte, v uint64) error {
	d.wait()
	return d.InmemStore.SetUint64(k, v)
}

// box is a candidate: the data that survives its masterd, and the running Node.
type box struct {
	t     *testing.T
	lan   *lan
	id    raft.ServerID
	disk  *hangDisk
	snaps *raft.InmemSnapshotStore
	node  *Node
	fatal chan error

	held cluster.Digest // of the newest map that its noded has
}

func newBox(t *testing.T, l *lan, i int) *box {
	return &box{
		t: t, lan: l, id: ServerID(statetest.ID(i), 1), disk: newHangDisk(), snaps: raft.NewInmemSnapshotStore(),
		fatal: make(chan error, 8),
	}
}

func (b *box) start() {
	b.t.Helper()
	n, err := Open(context.Background(), Config{
		ID: b.id, Logs: b.disk, Stable: b.disk, Snapshots: b.snaps, Sender: port{b.lan, b.id}, Hooks: b.lan.hooks,
		Logger: hclog.NewNullLogger(), Fatal: func(err error) { b.fatal <- err }, Held: b.held,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.node = n
	b.lan.set(b.id, n)
	b.t.Cleanup(b.kill) // a synctest bubble waits for its goroutines
}

// kill stops the node. Its disk is kept.
func (b *box) kill() {
	b.t.Helper()
	b.lan.set(b.id, nil)
	if b.node == nil {
		return
	}
	b.lan.hangUp(b.id)
	defer func() { b.node = nil }()
	if err := b.node.Close(); err != nil {
		b.t.Error(err)
	}
}

// until waits for a condition in virtual time.
func until(t *testing.T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	waittest.Wait{Limit: limit, Every: time.Millisecond}.UntilTrue(t, what, ok)
}

// founded starts a cluster whose only voter is the first box.
func founded(t *testing.T, l *lan) *box {
	t.Helper()
	b := newBox(t, l, 1)
	if err := Bootstrap(b.id, b.disk, b.snaps, statetest.New(t).S, 1, 1); err != nil {
		t.Fatal(err)
	}
	b.start()
	until(t, 10*time.Second, "the founder leads", b.node.Leads)
	return b
}

// grow adds a voter in the same way as the reconciler: first as a non-voter.
func grow(t *testing.T, lead *box, i int) *box {
	t.Helper()
	b := newBox(t, lead.lan, i)
	b.start()
	ctx := t.Context()
	if err := lead.node.AddNonvoter(ctx, b.id); err != nil {
		t.Fatal(err)
	}
	until(t, 10*time.Second, "the new server has caught up", func() bool { return lead.node.CaughtUp(b.id) })
	if err := lead.node.AddVoter(ctx, b.id); err != nil {
		t.Fatal(err)
	}
	return b
}

// cluster3 runs f with three voters in virtual time, the first one leading.
func cluster3(t *testing.T, f func(t *testing.T, boxes []*box)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		lead := founded(t, newLAN())
		boxes := []*box{lead, grow(t, lead, 2), grow(t, lead, 3)}
		// A voter refuses its vote to a server that it does not know as a voter yet. Until
		// then, the second server alone cannot replace the first.
		until(t, 10*time.Second, "all know all voters", func() bool {
			return boxes[1].node.LastIndex() == lead.node.LastIndex() && boxes[2].node.LastIndex() == lead.node.LastIndex()
		})
		f(t, boxes)
	})
}

// leaderOf waits until one of the boxes leads.
func leaderOf(t *testing.T, boxes ...*box) *box {
	t.Helper()
	var found *box
	until(t, 20*time.Second, "somebody leads", func() bool {
		for _, b := range boxes {
			if b.node.Leads() {
				found = b
				return true
			}
		}
		return false
	})
	return found
}

// joinToken proposes a real command, which creates a join token for node i.
func (b *box) joinToken(ctx context.Context, i int) (state.Result, error) {
	lab := statetest.Lab{TB: b.t, S: b.node.State(), Now: statetest.Epoch, Index: b.node.LastIndex()}
	return b.node.Propose(ctx, state.KindJoinTokenCreate, state.JoinTokenCreate{Record: lab.Record(i)}, meta())
}

func meta() state.Meta {
	return state.Meta{Time: statetest.Epoch.Add(time.Minute), Actor: "test", RequestID: "r"}
}

func (b *box) joinTokens() int { return len(b.node.State().JoinTokens) }
