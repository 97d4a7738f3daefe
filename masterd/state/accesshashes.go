package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// The package comment explains access hashes.
//
// Up to feature level 6 one hash covers all of a person. From level 7 on, the record, the
// scope, the recipient key and the certificate have one each, and so have the settings that no map
// contains, and the nodes that wait to become candidates again.

// accessItem is what a hash stands for. It contains no secret.
type accessItem struct {
	User      *RAPIUser      `json:"user,omitempty"`
	Admin     *Admin         `json:"admin,omitempty"`
	Cert      *RAPIAdmin     `json:"cert,omitempty"`
	Shared    string         `json:"shared,omitempty"` // the public half of the unlock key
	Recipient *Recipient     `json:"recipient,omitempty"`
	Until     time.Time      `json:"until,omitzero"` // of a person whom the map does not list
	Setting   string         `json:"setting,omitempty"`
	Waiting   cluster.NodeID `json:"waiting,omitzero"` // a node with WasCandidate
	Scoped    string         `json:"scoped,omitempty"` // the person who has Scope
	Scope     *Scope         `json:"scope,omitempty"`
}

func describeScopeAccess(a *Admin) accessItem { return accessItem{Scoped: a.Name, Scope: a.Scope} }

type accessHash [candmap.MarkSize]byte

func (m accessItem) computeHash() accessHash {
	text, _ := json.Marshal(m) // plain values marshal
	sum := cluster.DigestOf(text)
	return accessHash(sum[:candmap.MarkSize])
}

// hashSet holds the hashes of a roster.
type hashSet map[accessHash]bool

func readHashes(set *candmap.Settings) hashSet {
	known := hashSet{}
	if set != nil {
		for c := range slices.Chunk(set.Access, candmap.MarkSize) {
			known[accessHash(c)] = true
		}
	}
	return known
}

// hasAny reports whether the set has one of the hashes in a list that joinHashes made.
func (k hashSet) hasAny(list []byte) bool {
	for c := range slices.Chunk(list, candmap.MarkSize) {
		if len(c) == candmap.MarkSize && k[accessHash(c)] {
			return true
		}
	}
	return false
}

func (k hashSet) has(all ...accessItem) bool { return k.hasAny(joinHashes(all...)) }

func joinHashes(all ...accessItem) (list []byte) {
	for _, m := range all {
		sum := m.computeHash()
		list = append(list, sum[:]...)
	}
	return list
}

// personAccess are the forms in which a roster can confirm the access of a person.
type personAccess struct{ whole, record, recipient, cert accessItem }

// describeAccess returns the forms for a person. If the map lists the person, it says when the
// access ends. Otherwise the hashes do.
func (s *State) describeAccess(name string, listed bool) personAccess {
	a := s.Admin(name)
	c := s.RAPI.AdminNamed(name)
	p := personAccess{whole: accessItem{Admin: a, Cert: c}, record: accessItem{Admin: a}, cert: accessItem{Cert: c}}
	if a == nil {
		return p
	}
	p.recipient.Recipient = &Recipient{name, a.Recipient}
	if !listed {
		p.recipient.Until, p.cert.Until = a.Until, a.Until
	}
	return p
}

// isListed reports whether the next map lists a person.
func (s *State) isListed(name string) (listed bool) {
	if a := s.Admin(name); a != nil {
		_, listed = s.makeEntry(a)
	}
	return listed
}

// listAccessItems returns what the roster confirms: people, then users of the remote API, each by
// name, then the unlock key, the settings and the waiting nodes. It leaves out what is suspended.
func (s *State) listAccessItems() (out []accessItem) {
	for _, name := range s.AdminNames() {
		out = append(out, s.listAccessItemsOf(name)...)
	}
	for i, u := range s.RAPI.Users {
		if !s.IsSuspended(ReturnedPassword, u.Name) {
			out = append(out, accessItem{User: &s.RAPI.Users[i]})
		}
	}
	if s.Lock.Shared != "" {
		out = append(out, accessItem{Shared: s.Lock.Shared})
	}
	if s.FeatureLevel >= LevelVerbatim {
		out = append(out, s.Params.listSwitchItems()...)
		out = append(out, s.listWaitingItems()...)
	}
	return out
}

// listWaitingItems returns the nodes that wait to become candidates again. The size of the
// roster's index is limited, so their number is too; the others count as demoted.
func (s *State) listWaitingItems() (out []accessItem) {
	waiting := s.sortedIDs(func(n *Node) bool { return n.WasCandidate })
	for _, n := range waiting[:min(len(waiting), candmap.MaxCandidates)] {
		out = append(out, accessItem{Waiting: n.UUID})
	}
	return out
}

func (s *State) listAccessItemsOf(name string) (out []accessItem) {
	p := s.describeAccess(name, s.isListed(name))
	if s.FeatureLevel < LevelVerbatim {
		return []accessItem{p.whole}
	}
	a := s.Admin(name)
	if a != nil && len(s.ListSuspended(HolderPerson, name)) == 0 {
		out = append(out, p.record)
	}
	if a != nil && a.Scope != nil && !s.IsSuspended(ReturnedScope, name) {
		out = append(out, describeScopeAccess(a))
	}
	if a != nil && a.Recipient != "" {
		out = append(out, p.recipient)
	}
	if p.cert.Cert != nil && !s.IsSuspended(ReturnedCertificate, name) {
		out = append(out, p.cert)
	}
	return out
}
