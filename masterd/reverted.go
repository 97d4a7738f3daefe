package masterd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/peers"
)

// A voter whose disk was put back to an older state could vote or sign a second time. It stops, but the
// daemon goes on, because a recovery needs it.

const revertedHint = `with a working master, follow "Runbook: restored VM snapshot" in the manual; ` +
	"without one, run gnt-cluster recover on one of the voters"

// checkReverted returns an error if this node holds a map with its own signature that is newer than
// signed, the last that its disk knows. That proof outlasts the map: the node does not serve again before
// it has lost its role, or has recovered the cluster.
func (m *candidate) checkReverted(signed cluster.Version) error {
	held := m.keeper.View().Map
	if !held.At().Newer(signed) {
		return nil
	}
	var own []candmap.SigningKey
	for _, k := range m.d.vault.Signers() {
		own = append(own, candmap.PublicHalf(k))
	}
	for _, env := range slices.Backward(append(m.keeper.Chain(), held.Envelope)) {
		shown, err := candmap.DecodeMap(env.Payload)
		if m.signer != nil {
			signed = m.signer.Newest() // it may have signed this map a moment ago
		}
		if err != nil || !shown.At().Newer(signed) {
			break
		}
		if env.Signers(own) > 0 {
			m.d.reverted.Store(true)
			return fmt.Errorf("%w (this node's noded holds map %s with its signature, this disk signed %s)", peers.ErrRestored, shown.At(), signed)
		}
	}
	return nil
}

// refuseRecoveryBesideMaster returns an error if another candidate says that it leads, or if the map is
// fresh and its master cannot be asked. A recovery would take the cluster from that master.
func (d *Daemon) refuseRecoveryBesideMaster(ctx context.Context) error {
	self := d.noded.Node()
	if self == nil {
		return nil
	}
	m := &candidate{d: d, self: self, keeper: self.Keeper, log: d.log}
	defer func() { _ = m.close() }() // it has only clients
	if err := m.connect(); err != nil {
		return err
	}
	held := self.Keeper.View().Map
	leads := task.Map(held.Candidates, task.Unlimited, func(c candmap.Candidate) bool {
		if c.UUID == self.UUID || d.noded.Evicts(c.UUID) {
			return false
		}
		seen, err := m.peers.Ask(ctx, c.UUID)
		if err != nil {
			return c.UUID == held.Master && self.Keeper.Fresh() && !errors.Is(err, syscall.ECONNREFUSED)
		}
		return seen.Leads != nil && *seen.Leads
	})
	if i := slices.Index(leads, true); i >= 0 {
		return cluster.Errorf(cluster.CodeConflict,
			"%s works as master, or did within the last lease: "+
				"only this node's disk is outdated, and the cluster needs no recovery",
			held.Candidates[i].Name).WithHint(`follow "Runbook: restored VM snapshot" in the manual`)
	}
	return nil
}
