package masterd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/peers"
	"rolekey/masterd/standing"
	"rolekey/rpc"
)

// A voter whose disk was put back to an older state could vote or sign a second time. It stops, but the
// daemon goes on, because a recovery needs it.

// adviseReverted says what to do about this node's outdated disk. self may be nil.
func (d *Daemon) adviseReverted(self *standing.Node) string {
	var names []string
	for _, c := range d.listOtherCandidates(self) {
		names = append(names, string(c.Name))
	}

	where := "this node"
	if len(names) > 0 {
		where = "another candidate that you trust (" + strings.Join(names, ", ") + "), and here only if none is left"
	}
	return `with a working master, follow "Runbook: restored VM snapshot" in the manual; ` +
		"without one, run gnt-cluster recover on " + where
}

// listOtherCandidates returns the other candidates of the newest map, except evicted ones.
func (d *Daemon) listOtherCandidates(self *standing.Node) []candmap.Candidate {
	if self == nil {
		return nil
	}
	held := self.Keeper.View().Map
	if held == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(held.Candidates), func(c candmap.Candidate) bool {
		return c.UUID == self.UUID || d.noded.Evicts(c.UUID)
	})
}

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

// refuseOutdatedRecovery returns an error if a recovery from this outdated disk would take the cluster
// from a master, or erase the state of a candidate that could recover the cluster itself.
func (d *Daemon) refuseOutdatedRecovery(ctx context.Context) error {
	self := d.noded.Node()
	if self == nil {
		return nil
	}
	m := &candidate{d: d, self: self, keeper: self.Keeper, log: d.log}
	defer func() { _ = m.close() }() // it has only clients
	if err := m.connect(); err != nil {
		return err
	}

	answers := task.Collect(d.listOtherCandidates(self), task.Unlimited, func(c candmap.Candidate) (rpc.SeenReply, error) {
		return m.peers.Ask(ctx, c.UUID)
	})

	var best cluster.Name
	var longestLog uint64
	for _, a := range answers {
		leads := a.Value.Leads != nil && *a.Value.Leads
		if a.Err != nil {
			leads = a.Item.UUID == self.Keeper.View().Map.Master && self.Keeper.Fresh() && !errors.Is(a.Err, syscall.ECONNREFUSED)
		}
		if leads {
			return cluster.Errorf(cluster.CodeConflict,
				"%s works as master, or did within the last lease: "+
					"only this node's disk is outdated, and the cluster needs no recovery",
				a.Item.Name).WithHint(`follow "Runbook: restored VM snapshot" in the manual`)
		}

		// This disk's log is no measure, because it may have grown since the revert.
		if a.Err == nil && a.Value.Disk == "" && a.Value.Last > longestLog {
			best, longestLog = a.Item.Name, a.Value.Last
		}
	}
	if best == "" {
		return nil
	}

	return cluster.Errorf(cluster.CodeConflict, "this node's disk is outdated, and %s claims newer state, which a recovery here would erase", best).
		WithHint("take the recovery key to %[1]s only if you trust it, and run gnt-cluster recover there; "+
			"otherwise run gnt-cluster evict %[1]s here, recover here, and keep that machine off until you have removed it", best)
}
