package masterd

import (
	"context"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/masterd/standing"
)

var _ standing.Daemon = (*Daemon)(nil)

// Revoke implements candmap.Effects: masterd's own gate follows the map before noded
// acknowledges it.
func (d *Daemon) Revoke(_ context.Context, old, next *candmap.View) {
	m := d.current()
	if m == nil {
		return
	}
	m.client.Recheck()
	m.lane.Recheck()
	if err := m.server.Revoke(old, next); err != nil {
		d.log.Error("calls of a revoked peer still run", zap.Error(err))
	}
	m.peers.Follow(next.Map)
}

// Apply implements candmap.Effects. masterd writes no files by the map.
func (d *Daemon) Apply(context.Context, *candmap.View) error { return nil }

// EvictionsChanged implements standing.Daemon: it closes the connections of the evicted. A candidate
// that has stopped because of what an evicted voter claimed starts again.
func (d *Daemon) EvictionsChanged() {
	d.poke()
	m := d.current()
	if m == nil {
		return
	}
	v := m.keeper.View()
	if err := m.server.Revoke(v, v); err != nil {
		d.log.Error("calls of an evicted peer still run", zap.Error(err))
	}
}

// AuthoritiesChanged implements standing.Daemon.
func (d *Daemon) AuthoritiesChanged() {
	if m := d.current(); m != nil {
		m.server.Reintroduce()
	}
}

// ViewTaken implements standing.Daemon.
func (d *Daemon) ViewTaken(self *standing.Node) {
	if self != nil {
		d.vault.Settle(self.SigningKey())
		d.recovery.Settle(self.Keeper.View().Map)
	}
	d.poke()
}
