package access

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// indexRoutineKeys returns the renewed keys that no former candidate has had. Renewed alone does not
// say that: a shared key is also renewed at a demotion, and a node may be demoted after a renewal.
func (a *assessment) indexRoutineKeys() map[*state.RevokedKey]bool {
	var lastLoss cluster.Version // of any node's role
	lossOf := map[cluster.NodeID]cluster.Version{}
	for _, k := range a.keys { // the oldest first
		isLossOfRole := k.Holder.Kind != remaining.Person && !k.Renewed
		if isLossOfRole {
			lastLoss, lossOf[k.Node] = k.Version, k.Version
		}
	}

	var previous, current cluster.Version // of the renewal before k's, and of k's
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

// mayBeShared reports whether a renewed key may be one that several candidates had. The record of a
// shared key names a node if that was the only candidate left.
func (a *assessment) mayBeShared(k *state.RevokedKey) bool {
	return k.Holder == remaining.SharedSSHKey || a.State.Params.SSHKeyMode == cluster.KeyShared
}

// outlivesRenewal reports whether a connection is one that a renewal leaves open on purpose: it comes
// from a candidate that had the old key and has the new one. A shared key is also renewed at a
// demotion, and the connections of the demoted node must end.
func (a *assessment) outlivesRenewal(k *state.RevokedKey, c rpc.SSHConnection) bool {
	return k.Renewed && slices.ContainsFunc(a.State.HeadMap().Candidates, func(candidate candmap.Candidate) bool {
		n := a.State.Node(candidate.UUID)
		hadOldKey := n != nil && (k.Node == n.UUID || k.Holder == remaining.SharedSSHKey)
		return hadOldKey && slices.Contains(n.Addresses, c.From.Addr().Unmap().WithZone(""))
	})
}
