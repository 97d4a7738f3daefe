package masterd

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

// The code in membership*.go tracks this node's cluster membership, as the local noded reports it to
// masterd. Such a report is called a view. A view identifies the node's cluster, and contains the map
// that noded has verified. It also contains the local administrator's settings: the evicted candidates
// and additional node addresses.
//
// Noded sends a view after every change, and a complete view when either daemon has started. Masterd
// cannot request a view, because only root may use noded's socket.

// membershipObserver receives notifications of changes from a Follower. Its methods are not called concurrently.
type membershipObserver interface {
	candmap.Effects
	// EvictionsChanged is called when the list returned by membershipFollower.Evicted has changed.
	EvictionsChanged()
	// ClusterCAsChanged is called when the CA certificates that the current Node trusts have changed.
	ClusterCAsChanged()
	// ViewTaken is called after each report from noded has been applied. The parameter self is the
	// current Node, or nil if this machine is not in a cluster.
	ViewTaken(self *membership)
}

// membershipConfig holds the dependencies of a Follower. All fields are required.
type membershipConfig struct {
	Daemon membershipObserver
	Clocks func() candmap.Clocks
	Log    *zap.Logger
}

// membershipFollower holds the membership information that the local noded reported last. Its methods may be
// called concurrently.
type membershipFollower struct {
	membershipConfig
	applying chan struct{} // acts as a mutex that is held while a report from noded is applied

	mu   sync.Mutex
	node *membership // nil if this machine is not known to be in a cluster
	told bool        // true once a report from noded has been applied

	evicted atomic.Pointer[[]cluster.NodeID]                // evicted nodes; nil until noded reports an eviction
	hints   atomic.Pointer[map[cluster.NodeID][]netip.Addr] // locally configured node addresses; nil until noded reports
}

// newMembershipFollower returns a Follower that knows of no cluster yet.
func newMembershipFollower(cfg membershipConfig) *membershipFollower {
	return &membershipFollower{membershipConfig: cfg, applying: make(chan struct{}, 1)}
}

// Node returns this node's cluster membership, or nil if this machine is not known to be in a cluster.
func (f *membershipFollower) Node() *membership {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.node
}

// Told reports whether a report from noded has been applied since masterd started.
func (f *membershipFollower) Told() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.told
}

func (f *membershipFollower) set(n *membership) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node = n
	f.told = true
}

// Hints returns the addresses that an administrator has configured on this machine for reaching the
// node id.
func (f *membershipFollower) Hints(id cluster.NodeID) []netip.Addr {
	if h := f.hints.Load(); h != nil {
		return (*h)[id]
	}
	return nil
}

// Evicts reports whether an administrator on this machine has evicted the candidate id. This masterd
// exchanges no calls or raft messages with an evicted candidate, signs nothing for it, and does not
// rely on it for any decision.
func (f *membershipFollower) Evicts(id cluster.NodeID) bool { return slices.Contains(f.Evicted(), id) }

// Evicted returns the candidates that an administrator on this machine has evicted. The list is
// persisted by noded.
func (f *membershipFollower) Evicted() []cluster.NodeID {
	if list := f.evicted.Load(); list != nil {
		return *list
	}
	return nil
}

// Take applies v, a report in which noded sends this node's membership and maps. The report is trusted,
// because noded runs as root on this machine and has verified its contents.
func (f *membershipFollower) Take(ctx context.Context, v *rpc.LocalViewReply) error {
	end, err := f.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	return f.applyView(ctx, v)
}

// begin acquires the lock that serializes the processing of noded's reports, and returns a function
// that releases it. Without the lock, two concurrent reports could each create a Node.
func (f *membershipFollower) begin(ctx context.Context) (end func(), err error) {
	select {
	case f.applying <- struct{}{}:
		return func() { <-f.applying }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (f *membershipFollower) applyView(ctx context.Context, v *rpc.LocalViewReply) error {
	f.applyEvictions(v.Evicted)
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
	if !v.Origin.IsZero() {
		// The lease depends on an estimate of when this machine booted. Adopt noded's estimate if it is
		// earlier than masterd's. Both daemons share the same boot clock, so noded queries the voters
		// for the time on behalf of both.
		self.Keeper.LowerOrigin(self.Keeper.View().Map, v.Origin)
	}

	f.Daemon.ViewTaken(self)
	return nil
}

// update applies the CA certificates and maps in v to the current Node, and returns that Node. It
// creates a new Node instead if v describes a different membership, or if an administrator made noded
// accept v's map with "noded trust".
func (f *membershipFollower) update(ctx context.Context, v *rpc.LocalViewReply) (*membership, error) {
	self := f.Node()
	if self.Same(v) {
		changed, err := self.updateRoots(v)
		if err != nil {
			return nil, err
		}
		if changed {
			f.Daemon.ClusterCAsChanged()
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

// isTrustedByRoot interprets err, the result of passing noded's maps in v to the Keeper k. It reports
// whether k rejected a map that the local administrator had told noded to trust. The caller then
// creates a new Node that starts from that map.
//
// A signature error can also mean that k just lacks intermediate maps. So such an error counts only if
// v contains noded's whole chain of maps.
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

func (f *membershipFollower) applyEvictions(list []rpc.Eviction) {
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
