package noded

import (
	"cmp"
	"context"

	"rolekey/cluster"
	"rolekey/internal/newer"
	"rolekey/noded/entry"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// serveTrust takes the map that local root vouches for by its hash, and so
// helps a node over what no signature can: voters that changed while it slept
// for longer than the trust period, or a map that was damaged on disk. The hash
// proves the map, and the map its roster; so it does not matter who gives them.
func (d *Daemon) serveTrust(ctx context.Context, r *rpc.TrustRequest) (any, error) {
	end, err := d.begin("")
	if err != nil {
		return nil, err
	}
	defer end()
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	reply, err := m.feed.Trust(ctx, r.Hash)
	if err != nil {
		return reply, cmp.Or(m.keeper.NeedsUpgrade(), err)
	}
	m.overruled.Accept(r.Hash)
	return reply, nil
}

// servePeers takes from local root where other nodes are.
func (d *Daemon) servePeers(_ context.Context, r *rpc.PeersRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	for _, p := range r.Peers {
		if err := entry.CheckAddresses(p.Addresses); err != nil {
			return nil, err
		}
	}
	return m.feed.TakeHints(r)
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

// serveSSHWay tells local root how ssh reaches a node, by the map and the roster
// and nothing else.
func (d *Daemon) serveSSHWay(ctx context.Context, q *rpc.SSHWayRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	return m.reach.Way(ctx, q.Node)
}

// serving is the member that runs; the error tells why there is none.
func (d *Daemon) serving() (*member, error) {
	id, err := identity.Read(d.cfg.Paths.NodeDir())
	if err != nil {
		return nil, err
	}
	if id == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.member == nil && newer.Is(d.problem) {
		return nil, d.problem
	}
	if d.member == nil {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this node does not take part in its cluster: %v", d.problem)
	}
	if err := d.member.keeper.NeedsUpgrade(); err != nil && d.member.view().Map == nil {
		return nil, err
	}
	return d.member.member, nil
}
