package grants

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"

	"rolekey/cluster"
)

// Item is one grant as a node receives it.
type Item struct {
	Name        string         `json:"name"`
	Group       string         `json:"group,omitempty"`
	Reload      string         `json:"reload,omitempty"`
	Certificate *Certificate   `json:"certificate,omitempty"`
	Issuer      cluster.Digest `json:"issuer,omitzero"` // digest of the issuing CA's root certificate
	Secret      string         `json:"secret,omitempty"`
	File        string         `json:"file,omitempty"`
	Verbatim    bool           `json:"verbatim,omitempty"`
	Value       cluster.Digest `json:"value,omitzero"` // salted hash (Commitment) of the secret or file; zero if not set yet
	Restart     string         `json:"restart,omitempty"`
	Trust       string         `json:"trust,omitempty"`
	ShortName   bool           `json:"short_name,omitempty"`
	AlsoTrust   string         `json:"also_trust,omitempty"`
	Check       string         `json:"check,omitempty"`
	Renewal     uint64         `json:"renewal,omitempty"` // changes when the administrator requests new certificates

	digest cluster.Digest
}

// Unit returns the systemd unit that the item reloads or restarts, or "".
func (i *Item) Unit() string { return cmp.Or(i.Reload, i.Restart) }

// Authority returns the name of the CA that the grant's "certificate" or "trust" key refers to, or ""
// if it has neither.
func (i *Item) Authority() string {
	if i.Certificate != nil {
		return i.Certificate.Authority
	}
	return i.Trust
}

// ListAuthorities returns the names of the CAs whose root certificates are in the item's files: its
// main CA, followed by AlsoTrust if that is set.
func (i *Item) ListAuthorities() []string {
	return slices.DeleteFunc([]string{i.Authority(), i.AlsoTrust}, func(name string) bool { return name == "" })
}

// LacksValue reports whether the item is a secret or a file that nobody has set yet.
func (i *Item) LacksValue() bool { return i.Authority() == "" && i.Value.IsZero() }

// Sealed computes and stores the item's digest, and returns i. It must be called after all fields are
// set, and before the item is shared.
func (i *Item) Sealed() *Item {
	text, _ := json.Marshal(i) // cannot fail for these types
	i.digest = cluster.DigestOf(text)
	return i
}

// List holds all grants that one node receives. The node's entry in the roster contains the list's
// digest.
type List struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	// Name and Addresses are the values that go into the node's certificates and templated files. They
	// differ from the roster's while a change made over the remote API awaits the administrator's
	// confirmation.
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Items     []*Item      `json:"items"` // sorted by name

	digest cluster.Digest // precomputed result of Digest, or zero
}

// Digest returns the hash that identifies the list, or zero if the list has no items. Sealed must have
// been called on every item.
func (l *List) Digest() cluster.Digest {
	if !l.digest.IsZero() || len(l.Items) == 0 {
		return l.digest
	}
	return l.digestWith(sumOf(l.Items))
}

// digestWith computes the digest of l, given the combined digest of l.Items. The result also covers the
// node's ID, incarnation, name and addresses.
func (l *List) digestWith(items cluster.Digest) cluster.Digest {
	head := List{Node: l.Node, Incarnation: l.Incarnation, Name: l.Name, Addresses: l.Addresses}
	text, _ := json.Marshal(&head) // cannot fail for these types
	own := cluster.DigestOf(text)
	return cluster.DigestOf(append(own[:], items[:]...))
}

// Item returns the item with this name, or nil.
func (l *List) Item(name string) *Item {
	i := slices.IndexFunc(l.Items, func(i *Item) bool { return i.Name == name })
	if i < 0 {
		return nil
	}
	return l.Items[i]
}

// HasCheck reports whether any item in l has a "check" address, at which noded can see which
// certificate the service presents.
func (l *List) HasCheck() bool {
	return slices.ContainsFunc(l.Items, func(i *Item) bool { return i.Check != "" })
}

// SaltSize is the length in bytes of the random salt that is hashed with each secret or file. The salt
// keeps others from guessing a short secret from its hash (see Commitment).
const SaltSize = 32

// Commitment returns the salted hash that identifies the content of a secret or file.
func Commitment(salt, value []byte) cluster.Digest {
	own := cluster.DigestOf(salt)
	return cluster.DigestOf(append(own[:], value...))
}
