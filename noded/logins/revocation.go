package logins

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// revocation says which logins are to be ended: those from these addresses, and
// those by these keys.
type revocation struct {
	From []netip.Prefix `json:"from"`
	Keys []string       `json:"keys,omitempty"` // blobs of public keys, in base64
	// Limits are keys that are still good, but only from these addresses.
	Limits map[string][]netip.Prefix `json:"limits,omitempty"`

	people bool // some of the keys are people's, who may come from anywhere

	// refused is since when sshd refuses all of these keys, counted from the start of
	// the machine; 0: it may still accept one.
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

// Revoke makes the next sweeps end the sessions of all who are authorized in old and
// not in next. It reports whether any of that is new. The sessions of a key that is
// authorized again stay.
func (s *Sessions) Revoke(old, next []sshkeys.Authorized) bool {
	for _, a := range next {
		s.reinstateKeys(a.Keys)
	}
	s.noteFormerNodes(old, next)
	return s.add(findLostAccess(old, next))
}

// noteFormerNodes notes the addresses of the nodes that lose their authorization, and forgets the nodes
// that have one.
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

// findFormerNode returns the UUID of the node because of which an address is being revoked, or "".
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

// reinstateKeys spares the sessions of keys that are good again.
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

// Expire makes the next sweeps end all sessions of the listed nodes. ago is the time since their keys
// expired.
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

// findLostAccess lists what old authorizes and next does not. It compares keys, not roles: a
// node that lost its role and got it back has a new key, so the sessions by its old
// key end. While a node renews its key, both keys are authorized, and the sessions
// by the old one stay.
//
// Nodes may share a key. A key that another node keeps, or kept, is not listed: it
// does not tell whose session it is. The node that lost it is known by its addresses
// alone.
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
