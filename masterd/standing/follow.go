// Package standing knows what noded on this machine says: in which cluster this node
// is, the map that noded verified, whom local root has evicted, and where it says that
// nodes are.
//
// Noded tells every change, and everything when one of the two daemons has started. Masterd cannot
// ask: only root may use noded's socket.
package standing

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// Daemon acts on changes. Its methods are called one after another.
type Daemon interface {
	candmap.Effects
	// EvictionsChanged is called when Evicted returns another list.
	EvictionsChanged()
	// AuthoritiesChanged is called when the node in use trusts other authorities.
	AuthoritiesChanged()
	// ViewTaken is called after each view of noded, with the node that it is of; nil
	// if the machine is in no cluster.
	ViewTaken(*Node)
}

// Config connects a Follower with its daemon. All fields are needed.
type Config struct {
	Daemon Daemon
	Clocks func() candmap.Clocks
	Log    *zap.Logger
}

// Follower holds what noded said last. Its methods may be called concurrently.
type Follower struct {
	Config
	taking chan struct{} // held while a view is taken

	mu   sync.Mutex
	node *Node // nil: in no cluster, as far as is known
	told bool  // a view was taken since the start

	evicted atomic.Pointer[[]cluster.NodeID]                // nil: noded has said nothing yet
	hints   atomic.Pointer[map[cluster.NodeID][]netip.Addr] // nil: noded has said nothing yet
}

// NewFollower returns a Follower that knows of no cluster yet.
func NewFollower(cfg Config) *Follower { return &Follower{Config: cfg, taking: make(chan struct{}, 1)} }

// Node returns this node in its cluster; nil if it is in none, as far as is known.
func (f *Follower) Node() *Node {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.node
}

// Told reports whether noded has said anything since the start.
func (f *Follower) Told() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.told
}

func (f *Follower) set(n *Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node = n
	f.told = true
}

// Hints returns the addresses at which local root says that a node is.
func (f *Follower) Hints(id cluster.NodeID) []netip.Addr {
	if h := f.hints.Load(); h != nil {
		return (*h)[id]
	}
	return nil
}

// Evicts reports whether local root has evicted a candidate. This masterd then takes
// no calls and no raft messages from it, sends it none, signs nothing for it, and
// counts on it for no decision.
func (f *Follower) Evicts(id cluster.NodeID) bool { return slices.Contains(f.Evicted(), id) }

// Evicted lists the candidates that local root has evicted. Noded stores the list.
func (f *Follower) Evicted() []cluster.NodeID {
	if list := f.evicted.Load(); list != nil {
		return *list
	}
	return nil
}

// Take takes what noded tells by itself. Noded runs as root on this machine, and has
// verified it.
func (f *Follower) Take(ctx context.Context, v *rpc.LocalViewReply) error {
	end, err := f.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	return f.take(ctx, v)
}

// begin waits until no other view is being taken: two at once would make two Nodes.
func (f *Follower) begin(ctx context.Context) (end func(), err error) {
	select {
	case f.taking <- struct{}{}:
		return func() { <-f.taking }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (f *Follower) take(ctx context.Context, v *rpc.LocalViewReply) error {
	f.takeEvictions(v.Evicted)
	f.hints.Store(&v.Hints)
	if v.Cluster.IsZero() {
		f.set(nil)
		f.Daemon.ViewTaken(nil)
		return nil
	}
	self, err := f.update(ctx, v)
	if err != nil {
		return err
	}
	if v.Beacon != nil {
		if _, err := self.Keeper.DeliverBeacon(*v.Beacon); err != nil && cluster.CodeOf(err) != cluster.CodeMapOlder {
			f.Log.Warn("beacon from noded is refused", zap.Error(err))
		}
	}
	if !v.Origin.IsZero() { // noded asks the voters for both daemons, which have the same boot clock
		self.Keeper.LowerOrigin(self.Keeper.View().Map, v.Origin)
	}
	f.Daemon.ViewTaken(self)
	return nil
}

// update returns the node that the view is of, with the maps of the view.
func (f *Follower) update(ctx context.Context, v *rpc.LocalViewReply) (*Node, error) {
	self := f.Node()
	if self.Same(v) {
		changed, err := self.updateRoots(v)
		if err != nil {
			return nil, err
		}
		if changed {
			f.Daemon.AuthoritiesChanged()
		}
		err = self.deliver(ctx, v)
		if !isTrustedByRoot(self.Keeper, v, err) {
			return self, err
		}
	}
	self, err := f.newNode(ctx, v)
	if err == nil {
		f.set(self)
	}
	return self, err
}

// isTrustedByRoot reports whether the keeper refused a map that noded took because local root
// vouched for it. A new Node then begins with that map. If the keeper only lacks maps
// in between, that takes a whole view.
func isTrustedByRoot(k *candmap.Keeper, v *rpc.LocalViewReply, err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeTrustExpired:
		return true
	case cluster.CodeBadSignature:
		m, err := candmap.DecodeMap(v.Map.Payload)
		return v.Whole && err == nil && m.At().Newer(k.View().At())
	}
	return false
}

func (f *Follower) takeEvictions(list []rpc.Eviction) {
	var ids []cluster.NodeID
	for _, e := range list {
		ids = append(ids, e.Node)
	}
	if slices.Equal(ids, f.Evicted()) {
		return
	}
	f.Log.Warn("evictions have changed", zap.Stringers("evicted", ids))
	f.evicted.Store(&ids)
	f.Daemon.EvictionsChanged()
}
