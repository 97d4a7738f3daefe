package logins

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// revocation specifies which logins must be ended: those that come from an address in From, and those
// that used one of Keys.
type revocation struct {
	From []netip.Prefix `json:"from"`
	Keys []string       `json:"keys,omitempty"` // blobs of public keys, in base64

	// Limits maps keys that remain authorized, but from fewer addresses, to the addresses that are
	// still allowed.
	Limits map[string][]netip.Prefix `json:"limits,omitempty"`

	people bool // true if some of the keys belong to people, who may connect from any address

	// refused is the time, since boot, from which sshd has refused all of the revoked keys. It is 0
	// while sshd may still accept one.
	refused time.Duration
}

func (r revocation) size() int { return len(r.From) + len(r.Keys) + len(r.Limits) }

func (r revocation) isEmpty() bool { return r.size() == 0 }

func (r revocation) equal(o revocation) bool {
	return slices.Equal(r.From, o.From) && slices.Equal(r.Keys, o.Keys) &&
		maps.EqualFunc(r.Limits, o.Limits, slices.Equal)
}

func (r revocation) clone() revocation {
	r.From = slices.Clone(r.From)
	r.Keys = slices.Clone(r.Keys)
	r.Limits = maps.Clone(r.Limits)
	return r
}

// Revoke schedules the termination of the sessions of nodes that have lost their authorization. The
// parameters old and next list the authorized nodes before and after a change. Revoke also cancels
// the pending revocation of keys that are authorized again. It reports whether it added anything to
// the pending revocation.
func (s *Sessions) Revoke(old, next []sshkeys.Authorized) bool {
	for _, a := range next {
		s.reinstateKeys(a.Keys)
	}
	s.noteFormerNodes(old, next)
	return s.add(findLostAccess(old, next))
}

// noteFormerNodes records in s.formerNodes the addresses of the nodes that have lost their SSH
// authorization. It deletes the entries of nodes that are authorized again. The parameters old and
// next list the authorized nodes before and after a change.
func (s *Sessions) noteFormerNodes(old, next []sshkeys.Authorized) {
	s.mu.Lock()
	defer s.mu.Unlock()

	isAuthorized := map[cluster.NodeID]bool{}
	for _, a := range next {
		isAuthorized[a.Node] = true
		delete(s.endedByKey, a.Node.String())
	}
	maps.DeleteFunc(s.formerNodes, func(_ netip.Prefix, node cluster.NodeID) bool { return isAuthorized[node] })

	for _, a := range old {
		for _, from := range a.From {
			if !isAuthorized[a.Node] {
				s.formerNodes[from] = a.Node
			}
		}
	}
}

// findFormerNode returns the UUID of the node to which a revoked address belongs. The node must have
// lost its SSH authorization, and addr must be part of the pending revocation. Otherwise the result is
// "".
func (s *Sessions) findFormerNode(addr netip.Addr) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, from := range s.pending.From {
		if node, ok := s.formerNodes[from]; ok && from.Contains(addr) {
			return node.String()
		}
	}
	return ""
}

// reinstateKeys removes keys that are authorized again from the pending revocation, so that their
// sessions stay open. It also resets their counts of ended connections.
func (s *Sessions) reinstateKeys(keys []cluster.SSHKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.endedByKey) > 0 {
		for _, k := range keys {
			delete(s.endedByKey, sshkeys.Fingerprint(k))
		}
	}
	s.pending.Keys = slices.DeleteFunc(s.pending.Keys, func(text string) bool {
		return slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return keyText(k) == text })
	})
}

// Expire schedules the termination of all sessions of the nodes in list, whose keys have expired. ago
// is the time since the expiry.
func (s *Sessions) Expire(list []sshkeys.Authorized, ago time.Duration) {
	var expired revocation
	for _, a := range list {
		expired.From = append(expired.From, a.From...)
		for _, k := range a.Keys {
			expired.Keys = append(expired.Keys, keyText(k))
		}
	}
	s.add(expired)
	s.RefusedFor(ago)
	s.Wake()
}

// findLostAccess returns the node keys and addresses that lose their authorization in a change. The
// parameters old and next list the authorized nodes before and after the change. findLostAccess
// compares keys, not roles: a node that was demoted and promoted again has a new key, so the
// sessions of its old key are ended. During a key renewal both keys are authorized for a while, so
// the sessions of the old key stay open.
//
// Nodes may share a key, and such a key does not show which node opened a session. So a key is left out
// of the result if a node that remains authorized has the key, before or after the change. The sessions
// of the revoked node are then recognized by address alone.
func findLostAccess(old, next []sshkeys.Authorized) (r revocation) {
	after := map[cluster.NodeID]sshkeys.Authorized{}
	kept := map[string]bool{}
	keep := func(a sshkeys.Authorized) {
		for _, k := range a.Keys {
			kept[keyText(k)] = true
		}
	}
	for _, a := range next {
		after[a.Node] = a
		keep(a)
	}

	var gone []sshkeys.Authorized
	for _, a := range old {
		now := after[a.Node]
		isKept := func(k cluster.SSHKey) bool { return slices.ContainsFunc(now.Keys, k.Equal) }
		if !slices.ContainsFunc(a.Keys, isKept) {
			gone = append(gone, a)
			continue
		}

		keep(a)
		lostFrom := slices.DeleteFunc(slices.Clone(a.From), func(p netip.Prefix) bool { return covers(now, p) })
		r.From = union(r.From, lostFrom)
	}

	for _, a := range gone {
		r.From = union(r.From, a.From)
		for _, k := range a.Keys {
			if text := keyText(k); !kept[text] {
				r.Keys = union(r.Keys, []string{text})
			}
		}
	}

	return r
}

// covers reports whether a node may log in from all addresses of a prefix.
func covers(a sshkeys.Authorized, p netip.Prefix) bool { return isWithin(p, a.From) }
