package access

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// This file derives from the record of revocations when a key was not allowed on a node.

// listRevocationsOn returns, by fingerprint, the present and the ended revocations that apply to the node.
// It considers only the keys in the given set. For a present revocation, EndedBy and EndedAt are zero.
func (in Input) listRevocationsOn(node cluster.NodeID, keys map[string]bool) map[string][]state.EndedRevocation {
	r := &in.Revocations
	found := map[string][]state.EndedRevocation{}
	place := slices.Index(r.Nodes, node)
	add := func(k state.EndedRevocation) {
		// A node's own key is exempt, because whoever has it is root on that node anyway.
		isOwn := k.Node == node && in.findUseHolder(&k.RevokedKey) != remaining.SharedSSHKey
		if k.Credential == remaining.SSHKey && !isOwn && (!k.IsPartial || k.Has(place)) {
			found[k.Fingerprint] = append(found[k.Fingerprint], k)
		}
	}

	for i := range r.Keys {
		if keys[r.Keys[i].Fingerprint] {
			add(state.EndedRevocation{RevokedKey: r.Keys[i]})
		}
	}
	for i := range r.Partial {
		if keys[r.Partial[i].Fingerprint] {
			add(state.EndedRevocation{RevokedKey: r.Partial[i], IsPartial: true})
		}
	}
	for _, k := range r.Ended {
		if keys[k.Fingerprint] {
			add(k)
		}
	}
	return found
}

// findUseHolder returns the holder under which the uses of k are listed. The record of a shared key names a
// node if that was the only candidate left.
func (in Input) findUseHolder(k *state.RevokedKey) remaining.Holder {
	if k.Renewed && in.mayBeShared(k) {
		return remaining.SharedSSHKey
	}
	return k.Holder
}

// findPeriod returns the period in which the revocation k forbids logins from the given address. ok is false
// if there is no such period.
func (b *loginBatch) findPeriod(k *state.EndedRevocation, from netip.Addr) (p period, ok bool) {
	p = period{start: k.Time, version: k.Version, end: k.EndedAt, endVersion: k.EndedBy}
	if !k.ScheduledExpiry.IsZero() {
		p.start = cluster.PickLater(k.Time, k.ScheduledExpiry)
		p.isExpiry = true
	}
	if !k.Renewed {
		return p, true
	}

	// A key that was merely replaced is no revoked key, as long as all who had it are candidates.
	if b.isCandidateAddress(from) {
		return period{}, false
	}
	losses, isCached := b.losses[k.Fingerprint]
	if !isCached {
		losses = b.listLossesOfHolders(&k.RevokedKey)
		b.losses[k.Fingerprint] = losses
	}
	if len(losses) == 0 {
		return period{}, false
	}

	// A holder may use the key until it loses its own role. From any other address, the key counts once it
	// is replaced and one of its holders has lost the role.
	loss := losses[0]
	i := slices.IndexFunc(losses, func(l *state.RevokedKey) bool { return slices.Contains(b.listAddresses(l.Node), from) })
	if i >= 0 {
		// The holder may have been a candidate again since its first loss.
		newest := b.listRevokedCertificates()
		loss = newest[slices.IndexFunc(newest, func(l *state.RevokedKey) bool { return l.Node == losses[i].Node })]
	}
	if i >= 0 || loss.Version.Newer(k.Version) {
		p.start = loss.Time
		p.version = loss.Version
	}
	return p, true
}

// listLossesOfHolders returns the revoked certificates of the nodes that had the renewed key k and have lost
// the candidate role. It returns each node's first such loss, the oldest first.
func (in Input) listLossesOfHolders(k *state.RevokedKey) (losses []*state.RevokedKey) {
	var previous cluster.Version // the map that dropped the predecessor of k
	for i := range in.Revocations.Keys {
		if o := &in.Revocations.Keys[i]; o.Renewed && k.Version.Newer(o.Version) {
			previous = o.Version
		}
	}

	// A node that loses its role after the renewal had the key or not, so one such loss decides.
	isDecided := map[cluster.NodeID]bool{}
	for i := range in.Revocations.Keys {
		loss := &in.Revocations.Keys[i]
		if loss.Credential != remaining.Certificate || loss.Renewed || isDecided[loss.Node] {
			continue
		}

		wasHolder := in.hadRenewedKey(loss, k, previous)
		if wasHolder {
			losses = append(losses, loss)
		}
		isDecided[loss.Node] = wasHolder || loss.Version.Newer(k.Version)
	}
	return losses
}

// hadRenewedKey reports whether the node whose certificate was revoked by the record loss had the renewed key
// k at some time before that loss. previous is the version of the renewal before that of k.
func (in Input) hadRenewedKey(loss, k *state.RevokedKey, previous cluster.Version) bool {
	switch {
	case !in.mayBeShared(k):
		return loss.Node == k.Node && loss.Version.Newer(k.Version)
	case previous.Newer(loss.Version):
		return false
	}

	// The last map that has both the node and the key shows whether they belonged together. If the state
	// has dropped that map, assume so for every loss since the previous renewal.
	if keys, isKnown := in.findKeysBefore(chooseOlder(loss.Version, k.Version), loss.Node); isKnown {
		return slices.Contains(keys, k.Fingerprint)
	}
	return loss.Version.Newer(previous)
}

// isCandidateAddress reports whether a present master candidate has the address, or may log in from it.
func (in Input) isCandidateAddress(a netip.Addr) bool {
	for _, c := range in.State.HeadMap().Candidates {
		if slices.Contains(in.listAddresses(c.UUID), a) || slices.ContainsFunc(c.From, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return true
		}
	}
	return false
}

// listAddresses returns the addresses of a current or removed node.
func (in Input) listAddresses(node cluster.NodeID) []netip.Addr {
	if n := in.State.Node(node); n != nil {
		return n.Addresses
	}
	removed, _ := in.State.WasRemoved(node)
	return removed.Addresses
}
