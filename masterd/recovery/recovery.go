// Package recovery restarts a cluster with this node as its only voter. It can start from the state
// that this candidate holds, when a majority of the voters is lost, or from a backup, on a machine that
// is not in any cluster.
//
// Either kind of recovery takes two calls. The first call computes the recovered state and returns
// ("offers") its map, which the recovery keys must sign. The second call supplies the signatures and
// commits the state. The committed map is kept until noded has accepted it, and in the meantime this
// node does not act on an older map. See candmap/README.rst.
package recovery

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/vault"
	"rolekey/rpc"
)

// Config holds the dependencies of a Recovery. All fields except LocalAddr and Dial are required.
type Config struct {
	Paths paths.Layout
	Vault *vault.Vault
	Now   func() time.Time
	Crash func(step string) error // called before each step that changes files; an error aborts the recovery
	Log   *zap.Logger

	// LocalAddr and Dial control the connections to the nodes that a backup lists. Zero values select
	// this machine's defaults.
	LocalAddr netip.Addr
	Dial      func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
}

// Recovery performs cluster recoveries, and keeps the recovered map until noded has accepted it. Its
// methods may be called concurrently, except for Resume, Commit and Refound, which open the candidate's
// files.
type Recovery struct {
	Config
	pending atomic.Pointer[recovered]
	newCA   atomic.Pointer[offeredCA]
}

// recovered is the map of a committed recovery that noded has not accepted yet.
type recovered struct {
	at       cluster.Version
	delivery rpc.MapDelivery
}

// New returns a Recovery. Call Resume before anything opens the candidate's files.
func New(cfg Config) *Recovery { return &Recovery{Config: cfg} }

// Committed returns the reply for a recovery that has been committed but whose map noded has not
// accepted yet. It returns false if there is no such recovery.
func (r *Recovery) Committed() (rpc.ReviveReply, bool) {
	p := r.pending.Load()
	if p == nil {
		return rpc.ReviveReply{}, false
	}
	return rpc.ReviveReply{Payload: p.delivery.Maps[0].Payload, Committed: &p.delivery}, true
}

// Awaits reports whether a committed recovery is still waiting for noded to accept a map that is newer
// than m. If so, this node must not act on m. Doing so would treat m's voters as voters of the
// recovered cluster.
func (r *Recovery) Awaits(m *candmap.Verified) bool {
	p := r.pending.Load()
	return p != nil && p.at.Newer(m.At())
}

// News returns the recovered map if that map is newer than noded's current map, which is the
// parameter held. Otherwise it returns nil.
func (r *Recovery) News(held candmap.Envelope) *rpc.MapDelivery {
	p := r.pending.Load()
	if p == nil {
		return nil
	}
	if m, err := candmap.DecodeMap(held.Payload); err != nil || !p.at.Newer(m.At()) {
		return nil
	}
	return &p.delivery
}

// Finish completes a recovery once noded has the recovered map or a newer one. The parameter held
// is noded's current map. Finish then drops the recovered map from memory and removes the recovery
// directory.
func (r *Recovery) Finish(held *candmap.Verified) {
	p := r.pending.Load()
	if p == nil || held == nil || p.at.Newer(held.At()) {
		return
	}
	r.Forget()
	if err := os.RemoveAll(r.Paths.RecoveryDir()); err != nil {
		r.Log.Warn("a directory of the recovery cannot be removed; it has no effect", zap.Error(err))
	}
}

// Forget drops the recovered map, and any CA key generated for the recovery, from memory.
func (r *Recovery) Forget() {
	r.pending.Store(nil)
	r.newCA.Store(nil)
}
