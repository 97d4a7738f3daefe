package masterd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/redact"
	"rolekey/masterd/peers"
	"rolekey/masterd/standing"
)

// A voter whose disk was put back to an older state could vote or sign a second time. It stops, but the
// daemon goes on, because a recovery needs it.

// These are the remedies for a reverted and for a damaged candidate while another one is master.
const (
	revertedRemedy = `follow "Runbook: restored VM snapshot" in the manual`
	damagedRemedy  = "run gnt-cluster verify on the master, which names the remedy"
)

// isReverted reports whether this candidate has stopped because its disk is outdated.
func (d *Daemon) isReverted() bool {
	return d.reverted.Load() || errors.Is(d.getProblem(), peers.ErrRestored)
}

// isDamage reports whether an error says that raft's files are damaged, and not just of a newer release.
func isDamage(err error) bool {
	return errors.As(err, new(*consensus.DamageError)) && !isNewer(err)
}

func refuseDamaged(cause error) *cluster.Error {
	return cluster.Errorf(cluster.CodeUnavailable, "the raft state of this candidate is damaged: %v", cause)
}

// explainStop adds the advice to the refusal of a reverted or damaged candidate. The other candidates
// are asked only for callers who may read the details.
func (d *Daemon) explainStop(e *cluster.Error, withMaster string) error {
	return &redact.DetailedError{
		Public: e.WithHint("with a working master, %s; without one, gnt-cluster status on this node says where to recover or restore", withMaster),
		Describe: func(ctx context.Context) redact.Details {
			return redact.Details{Hint: d.adviseStopped(ctx, withMaster)}
		},
	}
}

// adviseStopped says what to do about this node's reverted or damaged disk, by the rule that a recovery
// applies. withMaster is the remedy for a cluster that has a master.
func (d *Daemon) adviseStopped(ctx context.Context, withMaster string) string {
	report, err := d.describeOwnCopy(ctx)
	if err == nil || isDamage(err) {
		report.Peers, _, err = d.askForCopies(ctx)
	}

	if err != nil {
		return fmt.Sprintf("with a working master, %s; without one, run gnt-cluster recover --dry-run, "+
			"because the copies could not be compared (%v)", withMaster, err)
	}
	return "with a working master, " + withMaster + "; without one: " + report.Advise()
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
// from a master, or erase a copy that is preferred to it.
func (d *Daemon) refuseOutdatedRecovery(ctx context.Context) error {
	copies, master, err := d.askForCopies(ctx)
	if err != nil {
		return err
	}
	if master != "" {
		return cluster.Errorf(cluster.CodeConflict,
			"%s works as master, or did within the last lease: "+
				"only this node's disk is outdated, and the cluster needs no recovery",
			master).WithHint(revertedRemedy)
	}

	report, err := d.describeOwnCopy(ctx)
	if err != nil {
		return err
	}
	report.Peers = copies
	return report.Refuse()
}
