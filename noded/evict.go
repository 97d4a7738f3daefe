package noded

import (
	"context"

	"rolekey/noded/blocklist"
	"rolekey/rpc"
)

func (m *member) openEvictions() (err error) {
	m.evicted, err = blocklist.OpenEvictions(blocklist.EvictionsConfig{
		Dir:     m.cfg.Paths.NodeDir(),
		Self:    m.id,
		View:    m.view,
		Enforce: m.enforceEvictions,
		Step:    m.step,
		Now:     m.cfg.now,
		Log:     m.log,
	})
	return err
}

// serveEvict handles "noded evict": it makes this node refuse calls from a master candidate, or accept
// them again if r.Undo is set.
func (d *Daemon) serveEvict(ctx context.Context, r *rpc.EvictRequest) (any, error) {
	m, err := d.serving()
	switch {
	case err != nil:
		return nil, err
	case r.Undo:
		return m.evicted.Undo(ctx, r.Node)
	}
	return m.evicted.Evict(ctx, r.Node)
}

// serveEvicted lists the evicted nodes.
func (d *Daemon) serveEvicted(context.Context, *struct{}) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	return rpc.EvictReply{Evicted: m.evicted.List()}, nil
}

// enforceEvictions closes the connections of evicted nodes, both in noded and in the local masterd. A
// masterd that starts later is sent the evictions again.
func (m *member) enforceEvictions(ctx context.Context) error {
	v := m.keeper.View()
	if err := m.server.Revoke(v, v); err != nil {
		return err
	}
	err := m.tellMasterd(ctx, v)
	m.changed()
	return err
}
