package gossip_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/tests/harness/memnet"
	"rolekey/tests/harness/waittest"
)

const latency = time.Millisecond

// fleet is a cluster of Keepers in virtual time. They communicate only by gossip.
type fleet struct {
	t      *testing.T
	net    *memnet.Network
	m      *candmap.Map
	env    candmap.Envelope
	roster *candmap.Roster
	logs   *observer.ObservedLogs
	log    *zap.Logger
	nodes  []*peer // all nodes that were started
}

// peer is one node of a fleet.
type peer struct {
	*gossip.Gossip
	n      int
	k      *candmap.Keeper
	cancel context.CancelFunc
	done   chan struct{}

	mu   sync.Mutex
	news []candmap.Envelope
}

func (p *peer) told() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.news)
}

// secret is a gossip key made of one byte.
func secret(b byte) cluster.Secret {
	key := make([]byte, gossip.KeySize)
	for i := range key {
		key[i] = b
	}
	return cluster.NewSecret(key)
}

// inBubble runs f in a synctest bubble with a fleet of size nodes, of which the first
// three are voters. It stops everything that f started.
func inBubble(t *testing.T, size int, f func(*fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var ids []int
		for n := 1; n <= size; n++ {
			ids = append(ids, n)
		}
		core, logs := observer.New(zapcore.DebugLevel)
		fl := &fleet{t: t, net: memnet.New(), m: ct.Map(1, 2, 3), roster: ct.Roster(ids...), logs: logs, log: zap.New(core)}
		fl.net.SetLatency(latency)
		fl.m.Roster = fl.roster.Hash()
		fl.env = ct.Seal(fl.m, 1, 2, 3)
		defer fl.end()
		f(fl)
	})
}

// end stops all nodes. Then it lets virtual time pass, because memberlist offers no way
// to wait for its goroutines.
func (fl *fleet) end() {
	for _, p := range fl.nodes {
		p.stop()
	}
	fl.net.Close()
	time.Sleep(time.Minute)
}

func (p *peer) stop() {
	p.cancel()
	<-p.done
}

func (fl *fleet) keeper() *candmap.Keeper {
	k, err := candmap.NewKeeper(candmap.KeeperConfig{Cluster: ct.Cluster, Store: &ct.Store{}, Clocks: ct.NewClock().Now})
	if err != nil {
		fl.t.Fatal(err)
	}
	if _, err := ct.Install(fl.t.Context(), k, fl.env, ct.Docs(fl.roster)); err != nil {
		fl.t.Fatal(err)
	}
	return k
}

// start runs node n on its host.
func (fl *fleet) start(n int, edit ...func(*gossip.Config)) *peer {
	fl.t.Helper()
	p := &peer{n: n, k: fl.keeper(), done: make(chan struct{})}
	cfg := gossip.Config{
		Self: ct.NodeID(n), BindAddr: ct.Addr(n), Port: cluster.DefaultPorts.Gossip, Key: secret(7), Holder: p.k,
		Network: fl.net.Host(ct.Addr(n)), Log: fl.log,
		OnNews: func(env candmap.Envelope) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.news = append(p.news, env)
		},
	}
	for _, e := range edit {
		e(&cfg)
	}
	g, err := gossip.New(cfg)
	if err != nil {
		fl.t.Fatal(err)
	}
	p.Gossip = g
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	go func() {
		defer close(p.done)
		if err := g.Run(ctx); err != nil {
			fl.t.Errorf("node %d: %v", n, err)
		}
	}()
	fl.nodes = append(fl.nodes, p)
	return p
}

// startAll starts all nodes and waits until each one sees all others.
func (fl *fleet) startAll() {
	fl.t.Helper()
	for n := 1; n <= len(fl.roster.Nodes()); n++ {
		fl.start(n)
	}
	fl.until("all are members", 2*time.Minute, func() bool { return all(fl.nodes, fl.seesAll) })
}

func (fl *fleet) seesAll(p *peer) bool { return alive(p) == len(fl.roster.Nodes()) }

func alive(p *peer) int {
	n := 0
	for _, m := range p.Members() {
		if m.State == gossip.StateAlive {
			n++
		}
	}
	return n
}

func all(peers []*peer, ok func(*peer) bool) bool {
	for _, p := range peers {
		if !ok(p) {
			return false
		}
	}
	return true
}

// until checks a condition every ten virtual milliseconds, and returns how long it took
// to become true.
func (fl *fleet) until(what string, limit time.Duration, ok func() bool) time.Duration {
	fl.t.Helper()
	return waittest.Wait{Limit: limit, Every: 10 * time.Millisecond}.UntilTrue(fl.t, what, ok)
}

// beacon returns a beacon for the fleet's map, made this long after the map was issued.
func (fl *fleet) beacon(after time.Duration, signers ...int) candmap.Envelope {
	return ct.Beacon(fl.m, ct.Epoch0.Add(after), signers...)
}

// announce does what a node does with a beacon that the master pushed.
func (p *peer) announce(t *testing.T, env candmap.Envelope) {
	t.Helper()
	if news, err := p.k.DeliverBeacon(env); err != nil || !news {
		t.Fatalf("node %d takes a beacon: %v, %v", p.n, news, err)
	}
	p.Announce(env)
}

func (p *peer) holds(env candmap.Envelope) bool {
	have, ok := p.k.Beacon()
	return ok && have.Hash() == env.Hash()
}

func holding(env candmap.Envelope) func(*peer) bool {
	return func(p *peer) bool { return p.holds(env) }
}

func addrs(peers []*peer) (list []netip.Addr) {
	for _, p := range peers {
		list = append(list, ct.Addr(p.n))
	}
	return list
}
