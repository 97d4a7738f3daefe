package noded

import (
	"cmp"
	"context"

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

const howToTrust = "compare the hash that gnt-cluster map shows on the master, and run noded trust HASH"

// mayNeedTrust reports whether the trust period has ended, and beacons do not arrive either. While
// they do, the node knows the voters, and noded trust would change nothing.
func (m *member) mayNeedTrust() bool {
	lease := m.keeper.Lease()
	now := m.cfg.clocks()()
	since, heard := lease.SinceHeard(now)
	return lease.TrustExpired(now) && (!heard || since > m.readLease())
}
