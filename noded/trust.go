package noded

import (
	"cmp"
	"context"

	"rolekey/rpc"
)

// serveTrust handles "noded trust HASH", which accepts the map with that hash on the local
// administrator's authority. This is needed where signatures cannot help: the voters changed while the
// node was out of contact for longer than the trust period, or its stored map is damaged. The map and
// roster may come from any node, because the hash authenticates the map, and the map authenticates its
// roster.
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

// mayNeedTrust reports whether the administrator may have to run "noded trust": the period for which
// the stored map's voters are trusted has expired, and no beacon has arrived within the last lease. If
// valid beacons still arrive, the node knows the current voters, and the command would change nothing.
func (m *member) mayNeedTrust() bool {
	lease := m.keeper.Lease()
	now := m.cfg.clocks()()
	since, heard := lease.SinceHeard(now)
	return lease.TrustExpired(now) && (!heard || since > m.readLease())
}
