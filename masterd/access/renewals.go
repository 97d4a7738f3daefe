package access

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// indexRoutineKeys finds the revoked keys that were merely replaced by a routine renewal. The returned
// map is true for these keys. A renewal is routine if no former master candidate had the old key.
//
// The flag RevokedKey.Renewed is not enough to tell, for two reasons. A key that all candidates share
// is also renewed when one of them is demoted. And a node may be demoted after its own key was renewed.
func (a *assessment) indexRoutineKeys() map[*state.RevokedKey]bool {
	var lastLoss cluster.Version // the latest map in which any node lost the candidate role
	lossOf := map[cluster.NodeID]cluster.Version{}
	for _, k := range a.keys { // the records are ordered oldest first
		isLossOfRole := k.Holder.Kind != remaining.Person && !k.Renewed
		if isLossOfRole {
			lastLoss, lossOf[k.Node] = k.Version, k.Version
		}
	}

	var previous, current cluster.Version // map versions of the last two key renewals that the loop has seen
	routine := map[*state.RevokedKey]bool{}
	for _, k := range a.keys {
		if !k.Renewed {
			continue
		}

		if k.Version != current {
			previous, current = current, k.Version
		}
		if a.mayBeShared(k) {
			routine[k] = !lastLoss.Newer(previous)
		} else {
			routine[k] = k.Version.Newer(lossOf[k.Node])
		}
	}
	return routine
}

// mayBeShared reports whether the renewed key k may have been shared by several candidates. k.Holder
// alone does not show that, because a shared key is recorded under a node's name if that node was the
// only candidate left.
func (in Input) mayBeShared(k *state.RevokedKey) bool {
	return k.Holder == remaining.SharedSSHKey || in.State.Params.SSHKeyMode == cluster.KeyShared
}

// outlivesRenewal reports whether connection c may stay open although its key k was replaced by a
// renewal. The connection may stay if it comes from a current master candidate that had k, since that
// candidate has the new key, too.
//
// The source address must be checked because a demotion also renews the candidates' shared key. The
// demoted node's connections must then be closed.
func (a *assessment) outlivesRenewal(k *state.RevokedKey, c rpc.SSHConnection) bool {
	return k.Renewed && slices.ContainsFunc(a.State.HeadMap().Candidates, func(candidate candmap.Candidate) bool {
		n := a.State.Node(candidate.UUID)
		hadOldKey := n != nil && (k.Node == n.UUID || k.Holder == remaining.SharedSSHKey)
		return hadOldKey && slices.Contains(n.Addresses, c.From.Addr().Unmap().WithZone(""))
	})
}
