// Package recovery lets a cluster go on with this node alone: with the state that
// this candidate holds, when a majority of the voters is lost, or with that of a
// backup, on a machine that is in no cluster.
//
// Both take two calls. The first computes the next state and returns its map, which
// the recovery keys must sign. The second brings the signatures and commits. The
// committed map is kept until noded holds it, and this node does not act by an older
// one meanwhile. See candmap/README.rst.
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

// Config connects a Recovery with its daemon. All fields but the last two are
// needed.
type Config struct {
	Paths paths.Layout
	Vault *vault.Vault
	Now   func() time.Time
	Crash func(step string) error // called before each step that changes files; an error stops it
	Log   *zap.Logger

	// How to ask the nodes of a backup; zero: as this machine does by default.
	LocalAddr netip.Addr
	Dial      func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
}

// Recovery recovers clusters, and keeps the map of a recovery that noded does not
// hold yet. Its methods may be called concurrently, except those that open the
// candidate's files: Resume, Commit, Refound.
type Recovery struct {
	Config
	pending atomic.Pointer[recovered]
	newCA   atomic.Pointer[offeredCA]
}

// recovered is a map that was committed, and that noded does not hold yet.
type recovered struct {
	at       cluster.Version
	delivery rpc.MapDelivery
}

// New returns a Recovery. Call Resume before anything opens the candidate's files.
func New(cfg Config) *Recovery { return &Recovery{Config: cfg} }

// Committed returns the answer of a recovery that was committed and whose map noded
// does not hold yet.
func (r *Recovery) Committed() (rpc.ReviveReply, bool) {
	p := r.pending.Load()
	if p == nil {
		return rpc.ReviveReply{}, false
	}
	return rpc.ReviveReply{Payload: p.delivery.Maps[0].Payload, Committed: &p.delivery}, true
}

// Awaits reports whether this node must not act by a map because its state comes
// from a recovery with a newer one. The voters of the older map would count as
// voters of the recovered cluster.
func (r *Recovery) Awaits(m *candmap.Verified) bool {
	p := r.pending.Load()
	return p != nil && p.at.Newer(m.At())
}

// News returns the recovered map if noded holds an older one.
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

// Settle forgets the recovered map if noded holds it, or a newer one.
func (r *Recovery) Settle(held *candmap.Verified) {
	p := r.pending.Load()
	if p == nil || held == nil || p.at.Newer(held.At()) {
		return
	}
	r.Forget()
	if err := os.RemoveAll(r.Paths.RecoveryDir()); err != nil {
		r.Log.Warn("a directory of the recovery cannot be removed; it has no effect", zap.Error(err))
	}
}

// Forget forgets the recovered map, and the key of its CA.
func (r *Recovery) Forget() {
	r.pending.Store(nil)
	r.newCA.Store(nil)
}
