package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// The roster contains a short hash of each item of access, such as a password or a certificate. When
// the cluster is recovered from an older state, these hashes show which items of that state are still
// valid. See "Access hashes" in the package comment.
//
// Up to feature level 6, one hash covers all access of a person. From level 7 on, the person's Admin
// record, scope, recipient key and certificate are hashed separately. Level 7 also adds a hash for each
// setting that is absent from the map, and for each former candidate that may get its role back.

// accessItem is one item of access, such as a user or a certificate, in the form that is hashed for the
// roster. Its encoding contains no secret.
type accessItem struct {
	User      *RAPIUser        `json:"user,omitempty"`
	Admin     *Admin           `json:"admin,omitempty"`
	Cert      *RAPIAdmin       `json:"cert,omitempty"`
	Shared    string           `json:"shared,omitempty"` // the public half of the unlock key
	Recipient *hashedRecipient `json:"recipient,omitempty"`
	Until     time.Time        `json:"until,omitzero"` // expiry of a person whom the map does not list
	Setting   string           `json:"setting,omitempty"`
	Waiting   cluster.NodeID   `json:"waiting,omitzero"` // a node that waits to become a candidate again
	Scoped    string           `json:"scoped,omitempty"` // name of the person to whom Scope belongs
	Scope     *Scope           `json:"scope,omitempty"`
}

// hashedRecipient is a Recipient in the encoding that is hashed, whose member names are capitalized.
type hashedRecipient struct{ Name, Key string }

func describeScopeAccess(a *Admin) accessItem { return accessItem{Scoped: a.Name, Scope: a.Scope} }

// describeKeptAccess returns the item for a key in Lock.Kept. It differs from the items for registered
// keys, so that a recovery does not register the key again, and has no owner, who may have been renamed.
func describeKeptAccess(r Recipient) accessItem {
	return accessItem{Recipient: &hashedRecipient{Key: r.Key}}
}

type accessHash [candmap.MarkSize]byte

func (m accessItem) computeHash() accessHash {
	if u := m.User; u != nil {
		// Leave out whose the user and its password are. That can change while the password stays valid.
		m.User = &RAPIUser{Name: u.Name, Permission: u.Permission, Changed: u.Changed}
	}

	text, _ := json.Marshal(m) // cannot fail for these plain values
	sum := cluster.DigestOf(text)
	return accessHash(sum[:candmap.MarkSize])
}

// hashSet is the set of the access hashes that one roster contains.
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

// hasAny reports whether the set contains any hash in list, a concatenation of hashes as returned by
// joinHashes.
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

// personAccess holds one person's access in the forms that may be hashed for the roster. The first
// field covers all of the person's access, and each other field covers one part.
type personAccess struct{ whole, record, recipient, cert accessItem }

// describeAccess returns the named person's access in the forms that are hashed for the roster. The
// argument listed says whether the map lists the person. The map contains the expiry of listed people
// only. For any other person, the expiry is therefore hashed with the recipient key and with the
// certificate.
func (s *State) describeAccess(name string, listed bool) personAccess {
	a := s.Admin(name)
	c := s.RAPI.AdminNamed(name)
	p := personAccess{whole: accessItem{Admin: a, Cert: c}, record: accessItem{Admin: a}, cert: accessItem{Cert: c}}
	if a == nil {
		return p
	}
	p.recipient.Recipient = &hashedRecipient{name, a.Recipient}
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

// listAccessItems returns the items whose hashes go into the roster, in this order: people by name,
// users of the remote API by name, the unlock key, settings, and the nodes that wait to become
// candidates again. It leaves out suspended access.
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

// listWaitingItems returns an item for each node that waits to become a candidate again. Because the
// size of the roster's index is limited, it returns at most candmap.MaxCandidates items. Any further
// nodes are treated as demoted.
func (s *State) listWaitingItems() (out []accessItem) {
	waiting := s.selectNodesByID(func(n *Node) bool { return n.WasCandidate })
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
