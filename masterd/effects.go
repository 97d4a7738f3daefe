package masterd

import (
	"context"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/task"
)

var _ membershipObserver = (*Daemon)(nil)

// Revoke implements candmap.Effects. It applies a new map to masterd's own RPC server and clients, so
// that revoked peers lose access before noded acknowledges the map.
func (d *Daemon) Revoke(_ context.Context, old, next *candmap.View) {
	m := d.current()
	if m == nil {
		return
	}
	m.client.Recheck()
	m.raftClient.Recheck()
	if err := m.server.Revoke(old, next); err != nil {
		d.log.Error("calls of a revoked peer still run", zap.Error(err))
	}
	m.peers.Follow(next.Map)
}

// Apply implements candmap.Effects. It does nothing, because masterd has no files that depend on the
// map.
func (d *Daemon) Apply(context.Context, *candmap.View) error { return nil }

// EvictionsChanged implements membershipObserver. It closes the connections of the voters that root on
// this node has evicted.
//
// It also lets a stopped candidate try to start again. The candidate may have stopped only because one
// of these voters claimed that this node's disk was restored from an old copy.
func (d *Daemon) EvictionsChanged() {
	task.Poke(d.changed)
	m := d.current()
	if m == nil {
		return
	}
	v := m.keeper.View()
	if err := m.server.Revoke(v, v); err != nil {
		d.log.Error("calls of an evicted peer still run", zap.Error(err))
	}
}

// ClusterCAsChanged implements membershipObserver.
func (d *Daemon) ClusterCAsChanged() {
	if m := d.current(); m != nil {
		m.server.Reintroduce()
	}
}

// ViewTaken implements membershipObserver.
func (d *Daemon) ViewTaken(self *membership) {
	if self != nil {
		d.vault.SelectSigningKey(self.SigningKey())
		d.recovery.Finish(self.Keeper.View().Map)
	}
	task.Poke(d.changed)
}
