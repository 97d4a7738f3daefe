package mapsync

import (
	"context"
	"sync/atomic"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Client calls other nodes. *rpc.Client implements it.
type Client interface {
	Call(ctx context.Context, to rpc.Target, m rpc.Method, arg string, req, resp any) error
	Close() error
}

// Config configures a Feed. All fields but Clocks are required.
type Config struct {
	Cluster cluster.UUID
	Self    cluster.NodeID

	Keeper *candmap.Keeper // verifies and holds the maps
	Store  candmap.Store   // the store that Keeper uses
	Client Client          // authenticates other nodes against Keeper's current map and roster
	Hints  *Hints

	// Clocks reads the same clocks that Keeper uses. If it is nil, the node does not ask the voters for
	// the time.
	Clocks func() candmap.Clocks

	// Connect returns a client that authenticates other nodes against the given map and roster.
	Connect func(known *candmap.View) (Client, error)

	KeyFile string        // path of the file with the gossip keys
	Gossip  gossip.Config // addresses, port and network; New fills in the rest

	Changes *task.Bell // notifies waiters when the map, the roster or their freshness changes
	// Changed is called by the Feed when the map, the roster or their freshness has changed. It must
	// call Changes.Ring.
	Changed func()

	Log *zap.Logger
}

// Feed keeps the map of one node up to date.
type Feed struct {
	cfg    Config
	log    *zap.Logger
	gossip *gossip.Gossip
	ring   keyring

	skipped  chan *candmap.Verified // for checkSkips: maps after which this node skipped a version
	nodeGone chan struct{}          // signals that a removed node knows the gossip key
	otherKey chan struct{}          // signals that a node gossips with a key that this one lacks

	away          away
	announcements announcements

	refused       atomic.Bool             // true if a candidate has answered that this node is not in the roster
	removalLogged atomic.Bool             // true once the removal of this node has been logged
	awaited       atomic.Pointer[awaited] // map that a call of Trust is waiting for, or nil

	// untrusted is the hash of the last map that this node received but refused for lack of
	// confirmation. The local administrator can confirm the map with "noded trust".
	untrusted atomic.Pointer[cluster.Digest]
}

// New returns a Feed and loads its gossip keys. The caller must start Run.
func New(cfg Config) (*Feed, error) {
	f := &Feed{cfg: cfg, log: cfg.Log, nodeGone: make(chan struct{}, 1), skipped: make(chan *candmap.Verified, maxSkips)}
	f.away.pollLock = make(chan struct{}, 1)
	f.away.news = make(chan struct{}, 1)
	f.announcements.news = make(chan struct{}, 1)
	f.otherKey = make(chan struct{}, 1)
	return f, f.openGossip()
}

// Run gossips and pulls maps until ctx ends.
func (f *Feed) Run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("gossip", f.gossip.Run)
	g.Go("gossip key", f.followKeys)
	g.Go("pull", f.pullMissing)
	g.Go("pull without gossip", f.pullWithoutGossip)
	g.Go("chain", f.keepChain)
	g.Go("skips", f.checkSkips)
	g.Go("announcements", f.fetchAnnouncedMaps)
	g.Go("time", f.correctLearnedTime)
	return g.Wait()
}

// Hints returns the addresses of other nodes that the local administrator has entered.
func (f *Feed) Hints() *Hints { return f.cfg.Hints }

// Removed reports whether this node appears to have been removed from the cluster: its roster does not
// list it, or a candidate has rejected it as unknown. Such a rejection is ignored while the map is
// fresh, since the master then still treats this node as a member.
func (f *Feed) Removed() bool {
	v := f.cfg.Keeper.View()
	return (v.Complete() && v.Roster.Node(f.cfg.Self) == nil) || (f.refused.Load() && !f.cfg.Keeper.Fresh())
}

// warnRemoved logs once that the cluster has removed this node.
func (f *Feed) warnRemoved() {
	if f.Removed() && f.removalLogged.CompareAndSwap(false, true) {
		f.log.Error("this node is no longer in its cluster; run noded leave --yes, or noded join after that to come back",
			zap.Stringer("cluster", f.cfg.Cluster), zap.Stringer("node", f.cfg.Self))
	}
}

// isCandidate reports whether the map in force lists this node as a master candidate.
func (f *Feed) isCandidate() bool {
	v := f.cfg.Keeper.View()
	return v.Map != nil && v.Map.Candidate(f.cfg.Self) != nil
}

// callNoded calls another node's noded.
func (f *Feed) callNoded(ctx context.Context, node cluster.NodeID, m rpc.Method, arg string, resp any) error {
	return f.cfg.Client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, m, arg, nil, resp)
}
