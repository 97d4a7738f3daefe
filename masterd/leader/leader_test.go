package leader

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// signingKey finds the private half of a node's signing key: statetest makes
// it from a number.
func signingKey(t *testing.T, n *state.Node) ed25519.PrivateKey {
	t.Helper()
	for gen := range 1000 {
		seed := cluster.DigestOf(fmt.Appendf(nil, "seed of %d", int(n.UUID[7])<<16+gen))
		k := ed25519.NewKeyFromSeed(seed[:])
		if slices.Equal([]byte(n.Keys.Signing), k.Public().(ed25519.PublicKey)) {
			return k
		}
	}
	t.Fatalf("no key for %s", n.Name)
	return nil
}

// reign is node 1 as the elected master of the lab's cluster, with raft in
// memory and twins of all nodeds.
type reign struct {
	t      *testing.T
	l      *Leader
	world  *nodeds
	keys   *keyTwin
	signer *signer.Signer
	levels func(cluster.NodeID, rpc.Daemon) int // newest feature level that a daemon knows; nil: cluster.MinFeatureLevel
	began  time.Time

	versions func(rpc.Target) (rpc.VersionReply, error) // replaces levels

	silent, outdated []cluster.NodeID // nodes whose services do not answer, or have old certificates
	meanwhile        func()           // happens when three nodes have said what their services have
	answers          atomic.Int32
}

// twins are all nodes as the leader sees them.
type twins struct {
	*nodeds
	*keyTwin
	r *reign
}

func (w twins) Sign(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	return w.r.signer.Sign(ctx, voter, req)
}

func (twins) Alive(context.Context, cluster.NodeID) error { return nil }

func (w twins) VersionAt(_ context.Context, to rpc.Target) (rpc.VersionReply, error) {
	if w.r.versions != nil {
		return w.r.versions(to)
	}
	level := cluster.MinFeatureLevel
	if w.r.levels != nil {
		level = w.r.levels(to.Node, to.Daemon)
	}
	if level == 0 {
		return rpc.VersionReply{}, errors.New("no answer")
	}
	return rpc.VersionReply{Features: level}, nil
}

func (twins) Hooks(context.Context, cluster.NodeID, rpc.HooksRequest) (rpc.HooksReply, error) {
	return rpc.HooksReply{}, nil
}

func (twins) Pulse(context.Context, cluster.NodeID) error { return nil }

// keyTwin plays the noded of every node when it is asked for keys.
type keyTwin struct {
	intact cluster.NodeID // the only node that could load its state again

	mu    sync.Mutex
	asked []cluster.NodeID
	ssh   bool // the last one was asked for an SSH key
	locks bool // node 2 locks its data
	fail  error
	reply func(node cluster.NodeID, r rpc.KeyCreateRequest) rpc.CandidateKeys // nil: only the certificate
}

func (k *keyTwin) KeyCreate(_ context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked, k.ssh = append(k.asked, node), r.SSHSetup
	if k.reply != nil {
		keys := k.reply(node, r)
		keys.Installed = cluster.DigestOf(r.Certificate)
		return keys, k.fail
	}
	return rpc.CandidateKeys{Installed: cluster.DigestOf(r.Certificate)}, k.fail
}

func (k *keyTwin) times(id cluster.NodeID) (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, a := range k.asked {
		if a == id {
			n++
		}
	}
	return n
}

// nowhere is the network of a cluster of one.
type nowhere struct{}

func (nowhere) Send(context.Context, raft.ServerID, string, []byte) ([]byte, error) {
	return nil, errors.New("nobody there")
}

// newReign is like newReignAtAnyLevel, but first raises the lab to the level at which a master works.
func newReign(t *testing.T, lab *statetest.Lab) *reign {
	t.Helper()
	if lab.S.FeatureLevel < cluster.MinFeatureLevel {
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
	}
	return newReignAtAnyLevel(t, lab)
}

// newReignAtAnyLevel founds raft with the lab's state. The leader's keeper holds version
// 1 alone, so what followed is committed and not published.
func newReignAtAnyLevel(t *testing.T, lab *statetest.Lab) *reign {
	t.Helper()
	r := &reign{t: t, world: newNodeds(), keys: &keyTwin{}, began: time.Now()}
	id, disk, snaps := consensus.ServerID(statetest.ID(1), 1), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	if err := consensus.Bootstrap(id, disk, snaps, lab.S, 1, 1); err != nil {
		t.Fatal(err)
	}
	node, err := consensus.Open(t.Context(), consensus.Config{
		ID: id, Logs: disk, Stable: disk, Snapshots: snaps, Sender: nowhere{}, Logger: hclog.NewNullLogger(),
		Fatal: func(err error) { t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	now := func() time.Time { return lab.Now.Add(time.Since(r.began)) }
	key := signingKey(t, lab.S.Node(statetest.ID(1)))
	if r.signer, err = signer.New(signer.Config{
		Raft: node, Self: statetest.ID(1), Keys: func() []ed25519.PrivateKey { return []ed25519.PrivateKey{key} }, Store: disk, Now: now,
	}); err != nil {
		t.Fatal(err)
	}
	keeper := keeperAt(t, lab.S.Chain[0], key, now)
	<-node.Leadership()
	r.l = New(Config{Raft: node, Self: statetest.ID(1), Keeper: keeper, Nodes: twins{r.world, r.keys, r}, Now: now, Log: zap.NewNop()})
	r.l.work = func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
	return r
}

func keeperAt(t *testing.T, e state.ChainEntry, key ed25519.PrivateKey, now func() time.Time) *candmap.Keeper {
	t.Helper()
	boot := now()
	k, err := candmap.NewKeeper(candmap.KeeperConfig{
		Cluster: statetest.ID(0xc1), Store: candmap.NewMemStore(),
		Clocks: func() candmap.Clocks { return candmap.Clocks{Wall: now(), Boot: now().Sub(boot) + time.Hour} },
	})
	if err != nil {
		t.Fatal(err)
	}
	sig, err := candmap.SignMap(key, e.Payload)
	if err != nil {
		t.Fatal(err)
	}
	env := candmap.Merge(candmap.MapEnvelope(e.Payload), sig)
	if _, err := candmaptest.Install(t.Context(), k, env, nil); err != nil {
		t.Fatal(err)
	}
	return k
}

// lead runs the leader until the test ends, once it is in office.
func (r *reign) lead() {
	r.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := r.l.Run(ctx); err != nil && ctx.Err() == nil {
			r.t.Errorf("the leader stopped: %v", err)
		}
	}()
	r.t.Cleanup(func() { cancel(); <-done })
	select {
	case <-r.l.ready:
	case <-time.After(time.Minute):
		r.t.Fatal("it does not begin its term")
	}
}

// labOf has n regular nodes beside the master, and this lease.
func labOf(t *testing.T, n int, leaseSeconds uint32) *statetest.Lab {
	t.Helper()
	lab := statetest.New(t)
	for i := 2; i <= n+1; i++ {
		lab.Add(i)
	}
	lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(leaseSeconds)}})
	return lab
}

func members(from, to int) (ids []cluster.NodeID) {
	for i := from; i <= to; i++ {
		ids = append(ids, statetest.ID(i))
	}
	return ids
}

// version returns the newest map that was delivered to node i.
func (r *reign) version(i int) (v cluster.Version) {
	r.world.mu.Lock()
	defer r.world.mu.Unlock()
	for _, d := range r.world.nodes[statetest.ID(i)].got {
		for _, env := range d.Maps {
			if m, err := candmap.DecodeMap(env.Payload); err == nil && m.At().Newer(v) {
				v = m.At()
			}
		}
	}
	return v
}

// TestG7TakeOfficeCompletesWhatIsCommitted: the master before died between
// its commits and their publication.
func TestG7TakeOfficeCompletesWhatIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 3, 120)
		r := newReign(t, lab)
		r.world.up(members(1, 4)...)
		r.lead()
		head := lab.S.Head()
		if r.l.getPublishedMap().Hash != head.Hash {
			t.Errorf("it holds map %s, committed is %s", r.l.getPublishedMap().At(), head.Version)
		}
		for i := 1; i <= 4; i++ {
			if r.version(i) != head.Version {
				t.Errorf("node %d was given map %s, want %s", i, r.version(i), head.Version)
			}
		}
		if r.signer.Newest() != head.Version {
			t.Errorf("signed up to %s", r.signer.Newest())
		}
	})
}

// TestOfficeIsTakenWithoutTheDead: after a failover the former master does not
// answer, and nobody waits for it before the first change.
func TestOfficeIsTakenWithoutTheDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 3, 120)
		lab.Promote(2)
		lab.Do(state.KindSetMaster, state.SetMaster{Node: statetest.ID(2)})
		r := newReign(t, lab)
		r.world.up(statetest.ID(1), statetest.ID(3), statetest.ID(4))
		start := time.Now()
		r.lead()
		if took := time.Since(start); took > 2*briefPublishTimeout {
			t.Errorf("it took %s", took)
		}
		time.Sleep(pushTimeout)
		if got := r.l.cfg.Raft.State(); got.Master != statetest.ID(1) {
			t.Errorf("the master is %s", got.Master)
		}
		for _, i := range []int{1, 3, 4} {
			if r.version(i) != r.l.cfg.Raft.State().Head().Version {
				t.Errorf("node %d was given map %s", i, r.version(i))
			}
		}
	})
}
