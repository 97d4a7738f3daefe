package scale

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/task"
	"rolekey/noded/mapsync"
	"rolekey/noded/reach"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/memnet"
)

// light is a node that consists of noded's parts for maps, calls and gossip.
type light struct {
	*member
	host    *memnet.Host
	keeper  *candmap.Keeper
	server  *rpc.Server
	client  *rpc.Client
	feed    *mapsync.Feed
	changes task.Bell
	deaf    atomic.Bool // deliveries do not reach it

	mu      sync.Mutex
	admits  func(*candmap.Map) bool // whether a map admits the node or person of whom refusedAt tells
	refused time.Time
	lost    []cluster.SSHKey // of former candidates
}

// env is what light nodes share.
type env struct {
	net   *memnet.Network
	roots *pki.Roots
	all   *rosters
	dir   string // has a file with the gossip keys of each node
	start time.Time
	first candmap.Envelope // the map with which they begin
	docs  [][]byte

	gossipKey cluster.Secret // the key with which they begin
}

func (e *env) clocks() candmap.Clocks {
	return candmap.Clocks{Wall: time.Now(), Boot: time.Since(e.start)}
}

// newLight makes a node that holds the first map. run starts it.
func newLight(ctx context.Context, e *env, m *member) (*light, error) {
	n := &light{member: m, host: e.net.Host(m.addr)}
	st := &store{all: e.all}
	var err error
	n.keeper, err = candmap.NewKeeper(candmap.KeeperConfig{Store: st, Clocks: e.clocks, Effects: n, Assemble: e.all.assemble, OnChange: func(*candmap.View) { n.changes.Ring() }})
	if err != nil {
		return nil, err
	}
	if _, err := n.keeper.Join(ctx, e.first, e.first.Hash(), nil, e.docs); err != nil {
		return nil, err
	}
	l, err := n.host.Listen("tcp", netip.AddrPortFrom(m.addr, cluster.DefaultPorts.Noded))
	if err != nil {
		return nil, err
	}
	roots := func() *pki.Roots { return e.roots }
	n.server, err = rpc.NewServer(rpc.ServerConfig{
		Listeners: []net.Listener{l}, Certificate: m.serverCert.get, Roots: roots,
		View: n.keeper.View, Fresh: n.keeper.Fresh, Terms: new(terms),
	})
	if err != nil {
		return nil, err
	}
	if err := n.connect(e, roots, st); err != nil {
		return nil, err
	}
	n.server.Handle(rpc.MethodVersion, n.serveVersion)
	n.server.Handle(rpc.MethodMapPut, n.putMap)
	n.server.Handle(rpc.MethodBeaconPut, n.putBeacon)
	n.server.Handle(rpc.MethodMapGet, n.feed.ServeMap)
	n.server.Handle(rpc.MethodRosterGet, n.feed.ServeRoster)
	n.server.Handle(rpc.MethodState, n.serveState)
	n.server.Handle(rpc.MethodAccess, n.serveAccess)
	n.server.Handle(rpc.MethodFacts, n.serveFacts)
	n.server.Handle(rpc.MethodCertPrepare, n.servePrepare)
	n.server.Handle(rpc.MethodCertInstall, n.serveInstall)
	n.server.Handle(rpc.MethodProbe, n.reach(e).ServeForbidden)
	return n, nil
}

// connect makes the client and the feed.
func (n *light) connect(e *env, roots func() *pki.Roots, st candmap.Store) (err error) {
	keyFile := filepath.Join(e.dir, n.id.String()+".key")
	if err := os.WriteFile(keyFile, e.gossipKey.Reveal(), 0o600); err != nil {
		return err
	}

	hints := mapsync.OpenHints(e.dir, zap.NewNop())
	client := func(view func() *candmap.View) (*rpc.Client, error) {
		return rpc.NewClient(rpc.ClientConfig{
			Certificate: n.identity.get, Roots: roots, View: view,
			Dial: func(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
				return n.host.Dial(ctx, to)
			},
		})
	}
	if n.client, err = client(n.keeper.View); err != nil {
		return err
	}
	n.feed, err = mapsync.New(mapsync.Config{
		Cluster: n.keeper.View().Map.Cluster, Self: n.id, Keeper: n.keeper, Store: st, Client: n.client, Hints: hints,
		Connect: func(known *candmap.View) (mapsync.Client, error) {
			return client(func() *candmap.View { return known })
		},
		KeyFile: keyFile,
		Gossip:  gossip.Config{BindAddr: n.addr, AdvertiseAddr: n.addr, Port: cluster.DefaultPorts.Gossip, Network: n.host},
		Changes: &n.changes, Changed: n.changes.Ring, Log: zap.NewNop(),
	})
	return err
}

// reach makes the calls that other nodes must refuse, for verify.
func (n *light) reach(e *env) *reach.Reach {
	return reach.New(reach.Config{View: n.keeper.View, Client: n.client, Now: time.Now, Stranger: func() (*rpc.Client, error) {
		return rpc.NewClient(rpc.ClientConfig{Roots: func() *pki.Roots { return e.roots }, View: n.keeper.View, Dial: n.dial})
	}})
}

func (n *light) dial(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
	return n.host.Dial(ctx, to)
}

// run serves until ctx ends.
func (n *light) run(ctx context.Context, gossips bool) error {
	var wg sync.WaitGroup
	var errs [3]error
	wg.Go(func() { errs[0] = n.server.Run(ctx) })
	wg.Go(func() { errs[1] = n.keeper.Run(ctx) })
	if gossips {
		wg.Go(func() { errs[2] = n.feed.Run(ctx) })
	}
	wg.Wait()
	return errors.Join(append(errs[:], n.client.Close())...)
}

// Revoke implements candmap.Effects as noded does. It notes when the node begins to refuse
// the watched node or person.
func (n *light) Revoke(_ context.Context, old, next *candmap.View) {
	if n.server == nil {
		return // the first map
	}
	n.mu.Lock()
	for _, c := range old.Map.Candidates {
		if next.Map.Candidate(c.UUID) == nil {
			n.lost = append(n.lost, c.SSH...)
		}
	}
	if n.admits != nil && n.admits(old.Map.Map) && !n.admits(next.Map.Map) {
		n.refused = time.Now()
	}
	n.mu.Unlock()
	_ = n.server.Revoke(old, next) // calls that still run end by themselves
	n.client.Recheck()
}

// Apply implements candmap.Effects: a light node has no files.
func (n *light) Apply(context.Context, *candmap.View) error { return nil }

// watch has refusedAt tell about a candidate or a person.
func (n *light) watch(admits func(*candmap.Map) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.admits, n.refused = admits, time.Time{}
}

// refusedAt returns since when the node refuses whom it watches; zero: it does not.
func (n *light) refusedAt() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.refused
}

func (n *light) serveVersion(context.Context, *rpc.Request) (any, error) {
	return rpc.VersionReply{Software: buildinfo.Version(), Features: cluster.FeatureLevel, Daemon: "noded"}, nil
}

func (n *light) putMap(ctx context.Context, q *rpc.Request) (any, error) {
	if n.deaf.Load() {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "deliveries do not reach this node")
	}
	var d rpc.MapDelivery
	if err := q.Decode(&d); err != nil {
		return nil, err
	}
	if err := d.ExpandDelta(q.Grant.Tier, n.keeper.FindMap); err != nil {
		return nil, err
	}
	ack, err := n.feed.Deliver(ctx, &d)
	return n.ack(ack), err
}

func (n *light) putBeacon(_ context.Context, q *rpc.Request) (any, error) {
	if n.deaf.Load() {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "deliveries do not reach this node")
	}
	var env candmap.Envelope
	if err := q.Decode(&env); err != nil {
		return nil, err
	}
	ack, err := n.feed.DeliverBeacon(env)
	return n.ack(ack), err
}

func (n *light) ack(a candmap.Ack) rpc.MapAck {
	return rpc.MapAck{
		Node: n.id, Version: a.Version, Hash: a.Hash, Durable: a.Durable, Fresh: a.Fresh, Missing: a.Missing,
		Enforced: a.Enforced, Faults: a.Faults, LeaseUntil: n.keeper.Lease().Until(n.keeper.View().Map.Lease()),
	}
}

func (n *light) serveState(context.Context, *rpc.Request) (any, error) {
	v := n.keeper.View()
	return rpc.NodeState{
		Node: n.id, Name: n.name, Software: buildinfo.Version(), Time: time.Now().UTC(), Version: v.At(), Hash: v.Map.Hash, Roster: v.Roster.Hash(),
		LeaseSeconds: v.Map.LeaseSeconds, LeaseUntil: n.keeper.Lease().Until(v.Map.Lease()), Policy: v.Map.Policy, Fresh: n.keeper.Fresh(),
		ServerEnds: n.serverCert.used.Load().Leaf.NotAfter, IdentityEnds: n.identity.used.Load().Leaf.NotAfter,
		Server: n.serverCert.getPin(), Identity: n.identity.getPin(), GossipKeys: n.feed.GossipKeys(), Refusals: n.server.Refusals(),
	}, nil
}

// serveFacts tells what a light node has: no files, and nobody whom it does not reach.
func (n *light) serveFacts(context.Context, *rpc.Request) (any, error) {
	return rpc.NodeFacts{Files: map[string]cluster.Digest{}, NoHooks: true}, nil
}
