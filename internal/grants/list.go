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
	Issuer      cluster.Digest `json:"issuer,omitzero"` // of the certificate of the authority that issues
	Secret      string         `json:"secret,omitempty"`
	File        string         `json:"file,omitempty"`
	Verbatim    bool           `json:"verbatim,omitempty"`
	Value       cluster.Digest `json:"value,omitzero"` // Commitment of the secret or file; zero: it has no value yet
	Restart     string         `json:"restart,omitempty"`
	Trust       string         `json:"trust,omitempty"`
	ShortName   bool           `json:"short_name,omitempty"`
	AlsoTrust   string         `json:"also_trust,omitempty"`
	Check       string         `json:"check,omitempty"`
	Renewal     uint64         `json:"renewal,omitempty"` // changes when root orders new certificates

	digest cluster.Digest
}

// Unit returns the systemd unit that the item reloads or restarts, or "".
func (i *Item) Unit() string { return cmp.Or(i.Reload, i.Restart) }

// Authority returns the authority that the key certificate or trust names, or "".
func (i *Item) Authority() string {
	if i.Certificate != nil {
		return i.Certificate.Authority
	}
	return i.Trust
}

// ListAuthorities returns those whose roots are among the item's files, its own first.
func (i *Item) ListAuthorities() []string {
	return slices.DeleteFunc([]string{i.Authority(), i.AlsoTrust}, func(name string) bool { return name == "" })
}

// LacksValue reports whether the item is a secret or a file that nobody has set yet.
func (i *Item) LacksValue() bool { return i.Authority() == "" && i.Value.IsZero() }

// Sealed computes the item's hash. It must be called once the item is complete, and before
// others use it.
func (i *Item) Sealed() *Item {
	text, _ := json.Marshal(i) // plain values marshal
	i.digest = cluster.DigestOf(text)
	return i
}

// List is all that one node gets. The node's entry in the roster has its digest.
type List struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	// Name and Addresses are what certificates and files name. They differ from the roster's
	// while root has not confirmed a change that somebody made over the remote API.
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Items     []*Item      `json:"items"` // by name

	digest cluster.Digest // if it is known
}

// Digest returns the hash that identifies the list; zero if the node gets nothing. Every
// item must be sealed.
func (l *List) Digest() cluster.Digest {
	if !l.digest.IsZero() || len(l.Items) == 0 {
		return l.digest
	}
	return l.digestWith(sumOf(l.Items))
}

// digestWith returns the hash of a list whose items have this sum.
func (l *List) digestWith(items cluster.Digest) cluster.Digest {
	head := List{Node: l.Node, Incarnation: l.Incarnation, Name: l.Name, Addresses: l.Addresses}
	text, _ := json.Marshal(&head) // plain values marshal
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

// HasCheck reports whether an item has the key check.
func (l *List) HasCheck() bool {
	return slices.ContainsFunc(l.Items, func(i *Item) bool { return i.Check != "" })
}

// SaltSize is the number of random bytes beside each secret or file. They keep others from
// finding a short secret by its commitment.
const SaltSize = 32

// Commitment identifies the content of a secret or file.
func Commitment(salt, value []byte) cluster.Digest {
	own := cluster.DigestOf(salt)
	return cluster.DigestOf(append(own[:], value...))
}
