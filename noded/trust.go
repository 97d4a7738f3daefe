package noded

import (
	"cmp"
	"context"

	"rolekey/rpc"
)

// serveTrust handles "noded trust HASH", with which the local administrator makes this node accept the
// map with that hash. The command is needed when the node cannot verify the map's signatures. Either
// the node's stored map is damaged, or the voters changed while the node was out of contact for longer
// than candmap.TrustPeriod.
//
// The map and roster may come from any node, because the hash authenticates the map, and the map
// authenticates its roster.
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

// mayNeedTrust reports whether the administrator may have to run "noded trust". After
// candmap.TrustPeriod without contact, a node needs that command to accept a change of the voters.
//
// The result is false if a valid beacon has arrived within the last lease period. The node then knows
// the current voters, so the command would change nothing.
func (m *member) mayNeedTrust() bool {
	lease := m.keeper.Lease()
	now := m.cfg.clocks()()
	since, heard := lease.SinceHeard(now)
	return lease.TrustExpired(now) && (!heard || since > m.readLease())
}
