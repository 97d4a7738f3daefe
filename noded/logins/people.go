package logins

import (
	"encoding/base64"
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// People share addresses, such as that of an office or a bastion. So their sessions are recognized
// by the key alone. If sshd does not reveal the key of a session, the session stays open and is
// reported.

// RevokePeople schedules the termination of the sessions of people who have lost access. The
// parameters old and next list the authorized people before and after a change. A session is ended
// if its key was removed, or if its client address has ceased to be allowed for that key.
// RevokePeople reports whether it added anything to the pending revocation.
func (s *Sessions) RevokePeople(old, next []sshkeys.Person) bool {
	for _, p := range next {
		s.reinstateKeys(p.Keys)
		s.reinstateAddresses(p)
	}
	return s.add(listLossesOfPeople(old, next))
}

// reinstateAddresses handles a person p who may log in from more addresses again. It relaxes the
// address restrictions for p's keys in the pending revocation, so that sessions from these addresses
// stay open.
func (s *Sessions) reinstateAddresses(p sshkeys.Person) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, k := range p.Keys {
		text := keyText(k)
		limit, ok := s.pending.Limits[text]
		switch {
		case !ok || !isNarrower(limit, p.From):
		case len(p.From) == 0:
			delete(s.pending.Limits, text)
		default:
			s.pending.Limits[text] = p.From
		}
	}
}

// listLossesOfPeople returns the revocation for a change of the authorized people from old to next. It
// contains the keys that were removed, and the keys that lost some of their allowed source addresses.
func listLossesOfPeople(old, next []sshkeys.Person) (r revocation) {
	good := map[string][]netip.Prefix{}
	for _, p := range next {
		for _, k := range p.Keys {
			good[keyText(k)] = p.From
		}
	}

	for _, p := range old {
		for _, k := range p.Keys {
			text := keyText(k)
			from, ok := good[text]
			if !ok {
				r.Keys = union(r.Keys, []string{text})
			} else if isNarrower(from, p.From) {
				r.limit(text, from)
			}
		}
	}

	r.people = !r.isEmpty()
	return r
}

func (r *revocation) limit(key string, from []netip.Prefix) {
	if r.Limits == nil {
		r.Limits = map[string][]netip.Prefix{}
	}
	r.Limits[key] = from
}

// isNarrower reports whether the first list excludes an address that the second list allows. An empty
// list allows all addresses.
func isNarrower(next, old []netip.Prefix) bool {
	if len(next) == 0 || len(old) == 0 {
		return len(next) > 0
	}
	return slices.ContainsFunc(old, func(p netip.Prefix) bool { return !isWithin(p, next) })
}

// isWithin reports whether p is entirely contained in one of the prefixes in list.
func isWithin(p netip.Prefix, list []netip.Prefix) bool {
	return slices.ContainsFunc(list, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Contains(p.Addr()) })
}

// listKeys returns the fingerprints of the keys that are revoked for logins from an address.
func (r revocation) listKeys(from netip.Addr) (list []string) {
	texts := slices.Clone(r.Keys)
	for text, limit := range r.Limits {
		if !isWithin(netip.PrefixFrom(from, from.BitLen()), limit) {
			texts = append(texts, text)
		}
	}
	for _, text := range texts {
		if blob, err := base64.StdEncoding.DecodeString(text); err == nil {
			list = append(list, sshkeys.Fingerprint(cluster.SSHKey{Blob: blob}))
		}
	}
	return list
}
