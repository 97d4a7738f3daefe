package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// The map lists the SSH keys of people. Of all other access the roster has only marks, so
// that it stays small. An older state can thus find out which of its credentials are still
// valid, and which were removed or changed since.
//
// Up to feature level 6 one mark covers all of a person. From level 7 on, the record, the
// scope, the recipient key and the certificate have one each, and so have the settings that no map
// contains, and the nodes that wait to become candidates again.

// marked is what a mark stands for. It contains no secret.
type marked struct {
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

func markScope(a *Admin) marked { return marked{Scoped: a.Name, Scope: a.Scope} }

type mark [candmap.MarkSize]byte

func (m marked) computeMark() mark {
	text, _ := json.Marshal(m) // plain values marshal
	sum := cluster.DigestOf(text)
	return mark(sum[:candmap.MarkSize])
}

// markSet holds the marks of a roster.
type markSet map[mark]bool

func readMarks(set *candmap.Settings) markSet {
	known := markSet{}
	if set != nil {
		for c := range slices.Chunk(set.Access, candmap.MarkSize) {
			known[mark(c)] = true
		}
	}
	return known
}

// hasAny reports whether the set has one of the marks in a list that joinMarks made.
func (k markSet) hasAny(list []byte) bool {
	for c := range slices.Chunk(list, candmap.MarkSize) {
		if len(c) == candmap.MarkSize && k[mark(c)] {
			return true
		}
	}
	return false
}

func (k markSet) has(all ...marked) bool { return k.hasAny(joinMarks(all...)) }

func joinMarks(all ...marked) (list []byte) {
	for _, m := range all {
		sum := m.computeMark()
		list = append(list, sum[:]...)
	}
	return list
}

// personMarks are the forms in which a roster can confirm the access of a person.
type personMarks struct{ whole, record, recipient, cert marked }

// markPerson returns the forms for a person. If the map lists the person, it says when the
// access ends. Otherwise the marks do.
func (s *State) markPerson(name string, listed bool) personMarks {
	a, c := s.Admin(name), s.RAPI.AdminNamed(name)
	p := personMarks{whole: marked{Admin: a, Cert: c}, record: marked{Admin: a}, cert: marked{Cert: c}}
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

// listMarked returns what the roster confirms: people, then users of the remote API, each by
// name, then the unlock key, the settings and the waiting nodes. It leaves out what is suspended.
func (s *State) listMarked() (out []marked) {
	for _, name := range s.AdminNames() {
		out = append(out, s.listMarkedOf(name)...)
	}
	for i, u := range s.RAPI.Users {
		if !s.IsSuspended(ReturnedPassword, u.Name) {
			out = append(out, marked{User: &s.RAPI.Users[i]})
		}
	}
	if s.Lock.Shared != "" {
		out = append(out, marked{Shared: s.Lock.Shared})
	}
	if s.FeatureLevel >= LevelVerbatim {
		out = append(out, s.Params.markSwitches()...)
		out = append(out, s.listMarkedWaiting()...)
	}
	return out
}

// listMarkedWaiting returns the nodes that wait to become candidates again. The size of the
// roster's index is limited, so their number is too; the others count as demoted.
func (s *State) listMarkedWaiting() (out []marked) {
	waiting := s.sortedIDs(func(n *Node) bool { return n.WasCandidate })
	for _, n := range waiting[:min(len(waiting), candmap.MaxCandidates)] {
		out = append(out, marked{Waiting: n.UUID})
	}
	return out
}

func (s *State) listMarkedOf(name string) (out []marked) {
	p := s.markPerson(name, s.isListed(name))
	if s.FeatureLevel < LevelVerbatim {
		return []marked{p.whole}
	}
	a := s.Admin(name)
	if a != nil && len(s.ListSuspended(HolderPerson, name)) == 0 {
		out = append(out, p.record)
	}
	if a != nil && a.Scope != nil && !s.IsSuspended(ReturnedScope, name) {
		out = append(out, markScope(a))
	}
	if a != nil && a.Recipient != "" {
		out = append(out, p.recipient)
	}
	if p.cert.Cert != nil && !s.IsSuspended(ReturnedCertificate, name) {
		out = append(out, p.cert)
	}
	return out
}
