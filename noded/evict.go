package noded

import (
	"context"

	"rolekey/noded/evict"
	"rolekey/rpc"
)

func (m *member) openEvictions() (err error) {
	m.evicted, err = evict.Open(evict.Config{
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

// serveEvict evicts a candidate on this node, for local root, or takes it back.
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

// enforceEvictions closes the connections of who is evicted, here and in
// masterd. What is told of masterd is told again when it starts.
func (m *member) enforceEvictions(ctx context.Context) error {
	v := m.keeper.View()
	if err := m.server.Revoke(v, v); err != nil {
		return err
	}
	err := m.tellMasterd(ctx, v)
	m.changed()
	return err
}
