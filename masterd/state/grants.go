package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Grants holds the definitions of the certificates, secrets and files that nodes receive for their
// services, together with the CAs and values behind them. It is immutable.
type Grants struct {
	Text        string           `json:"text"` // the grants file as the administrator wrote it
	Config      grants.Config    `json:"config"`
	Authorities []GrantAuthority `json:"authorities,omitempty"` // service CAs, sorted by name
	Values      []GrantValue     `json:"values,omitempty"`      // secrets and files, sorted by kind and name

	// People records the certificates that were issued to people, oldest first.
	People []PersonCertificate `json:"people,omitempty"`

	// Moved lists the grants that were assigned to a different CA while certificates from their
	// previous CA may still be valid.
	Moved []MovedGrant `json:"moved,omitempty"`

	// Renewals lists the grants for which the administrator has requested new certificates.
	Renewals []GrantRenewal `json:"renewals,omitempty"`

	// Replaced describes old values of secrets that a former candidate knows and that services may
	// still be using. It is recorded from feature level 12 on.
	Replaced []ReplacedSecret `json:"replaced,omitempty"`

	// Held is nonzero if the cluster was recovered from a state that lacked the newest revocations. The
	// nodes then have newer root certificates or revocations than the master, and Held is the digest of
	// the nodes' data. The nodes keep their data until the master has obtained a copy, or has replaced
	// the CAs.
	Held cluster.Digest `json:"held,omitzero"`

	// Dormant holds the CAs that the grants file has dropped, oldest first. It is recorded from feature
	// level LevelDormant on.
	Dormant []DormantAuthority `json:"dormant,omitempty"`

	// Narrowed describes the valid certificates that assert more than their grants allow, sorted by node
	// and grant. It is recorded from feature level LevelNarrowed on.
	Narrowed []NarrowedCertificates `json:"narrowed,omitempty"`

	// These are derived from the other fields.
	catalog *grants.Catalog // reset to nil when Config, Authorities or Values change
	trust   cluster.Digest
}

// GrantAuthority is a CA that issues certificates for services. Its JSON encoding omits the private
// keys, which snapshots store separately.
type GrantAuthority struct {
	Name    string      `json:"name"`
	Roots   []GrantRoot `json:"roots"`          // trusted root certificates; the first one issues
	Next    bool        `json:"next,omitempty"` // the last entry of Roots is prepared to issue next
	Number  uint64      `json:"number"`         // sequence number of the revocation list
	Updated time.Time   `json:"updated"`        // when the revocation list last changed
	Revoked []Revoked   `json:"revoked,omitempty"`

	// LastRevoked is when the CA last revoked a certificate. It is zero if the time is unknown. The
	// time is not recorded below feature level 10, and may be lost when the cluster is recovered from
	// an older state.
	LastRevoked time.Time `json:"last_revoked,omitzero"`

	// Known is set while a former master candidate knows the keys of all root certificates in Roots.
	// The CA must then be renewed.
	Known bool `json:"known,omitempty"`

	// Rotation describes the rotation in progress. It stays set until no service trusts a root
	// certificate that is being replaced. It is nil below feature level LevelServices.
	Rotation *GrantRotation `json:"rotation,omitempty"`

	// LeftBehind lists the services whose confirmation the last rotation did not wait for.
	LeftBehind []LeftBehind `json:"left_behind,omitempty"`

	// Routine is set if the latest revocations only follow from new names or addresses of nodes.
	Routine *RoutineRevocations `json:"routine,omitempty"`

	// IsAfterRecovery is set while Grants.Held is, if a grants file has added the CA or brought it back
	// since the recovery. It is recorded from feature level LevelDormant on.
	IsAfterRecovery bool `json:"after_recovery,omitempty"`
}

// GrantRoot is one root certificate of a service CA, with its private key.
type GrantRoot struct {
	Cert []byte         `json:"cert"` // DER
	Key  cluster.Secret `json:"-"`    // PKCS#8, DER

	// Expires is set once this root certificate has stopped issuing. It is the time by which all
	// certificates that it issued have expired.
	Expires time.Time `json:"ends,omitzero"`
}

// Revoked is an entry in a revocation list. It is needed until the certificate expires.
type Revoked struct {
	Serial grants.Serial `json:"serial"`
	Until  time.Time     `json:"until"`

	// Keep is the certificate's expiry on a clock that a wrong date cannot affect. It is compared with
	// RunningTime.Total, the time for which the cluster has had a master.
	Keep time.Duration `json:"keep,omitempty"`
}

// GrantValue is a secret or a file that grants can deliver to nodes.
type GrantValue struct {
	Kind    string         `json:"kind"` // ValueSecret or ValueFile
	Name    string         `json:"name"`
	Size    int            `json:"size"`
	Changed time.Time      `json:"changed"`
	Digest  cluster.Digest `json:"digest"` // salted hash of the value; see grants.Commitment
	Content cluster.Secret `json:"-"`      // the salt followed by the value

	// Exposed is when a node that knows the secret last lost the role of a candidate.
	Exposed time.Time `json:"exposed,omitzero"`

	// KnownTo lists the nodes that knew the secret when they lost the candidate role, oldest first. It
	// is recorded from feature level 10 on. An entry is dropped when its node becomes a candidate
	// again.
	//
	// Some disclosures cannot be undone by a promotion, for example if a removed machine knows the
	// secret. If the latest disclosure is of this kind, KnownTo is empty. An earlier disclosure of this
	// kind is represented by an entry with a zero Node.
	KnownTo []LostRole `json:"known_to,omitempty"`
}

// Kinds of GrantValue.
const (
	ValueSecret = "secret"
	ValueFile   = "file"
)

// MovedGrant records the CA that a grant used before it was assigned to a different one.
type MovedGrant struct {
	Grant     string    `json:"grant"`
	Authority string    `json:"authority"`
	Until     time.Time `json:"until"`

	// Keep is when the previous CA's certificates have expired, on a clock that a wrong date cannot
	// affect. It is compared with RunningTime.Total, the time for which the cluster has had a master.
	Keep time.Duration `json:"keep,omitempty"`
}

// Issued records the service certificates that were issued to one incarnation of a node. They are
// counted in numbered batches, also called issues. One batch covers all certificates that the node
// requested at once.
type Issued struct {
	Incarnation uint64         `json:"incarnation"`
	Number      uint64         `json:"number"`  // sequence number of the newest batch
	Time        time.Time      `json:"time"`    // when the newest batch was issued
	Request     cluster.Digest `json:"request"` // digest of the newest request, to recognize a repetition
	List        cluster.Digest `json:"list"`    // digest of the node's grants when the newest batch was issued
	Live        []IssuedSpan   `json:"live"`    // batches whose certificates may still be valid
}

// IssuedSpan is a range of certificate batches that were issued to a node, numbered From through To,
// with the times at which they expire.
type IssuedSpan struct {
	From  uint64    `json:"from"`
	To    uint64    `json:"to"`
	First time.Time `json:"first"` // earliest expiry of a batch in the range
	Until time.Time `json:"until"` // latest expiry of a batch in the range

	// Keep is the latest expiry in the range, on a clock that a wrong date cannot affect. It is
	// compared with RunningTime.Total, the time for which the cluster has had a master.
	Keep time.Duration `json:"keep,omitempty"`
}

// Value returns the secret or file with the given kind and name, or nil if there is none.
func (g *Grants) Value(kind, name string) *GrantValue {
	if g == nil {
		return nil
	}
	i := slices.IndexFunc(g.Values, func(v GrantValue) bool { return v.Kind == kind && v.Name == name })
	if i < 0 {
		return nil
	}
	return &g.Values[i]
}

// Authority returns the service CA with the given name, or nil if there is none.
func (g *Grants) Authority(name string) *GrantAuthority {
	if g == nil {
		return nil
	}
	i := slices.IndexFunc(g.Authorities, func(a GrantAuthority) bool { return a.Name == name })
	if i < 0 {
		return nil
	}
	return &g.Authorities[i]
}

// Trust returns the public data of the service CAs that nodes receive: the root certificates and the
// revocations.
func (g *Grants) Trust() *grants.Trust {
	t := new(grants.Trust)
	if g == nil {
		return t
	}
	for _, a := range g.Authorities {
		out := grants.Authority{Name: a.Name, Revoked: a.revocations()}
		for _, r := range a.Roots {
			out.Roots = append(out.Roots, r.Cert)
		}
		t.Authorities = append(t.Authorities, out)
	}
	return t
}

// trustDigest returns the digest of the service CAs' root certificates and revocations, for publication
// in the roster. If g.Held is set, the result is g.Held, so that the nodes keep the data that they
// already have.
func (g *Grants) trustDigest() cluster.Digest {
	switch {
	case g == nil:
		return cluster.Digest{}
	case !g.Held.IsZero():
		return g.Held
	}
	return g.trust
}

// grantSecrets is the part of a snapshot with the secrets of Grants.
type grantSecrets struct {
	Keys   [][]byte `json:"keys,omitempty"`   // private keys of the root certificates, in the order of listKeyHolders
	Values [][]byte `json:"values,omitempty"` // contents of Grants.Values, in the same order
}

// listKeyHolders returns all CAs whose keys the state holds: those in use, followed by the dormant ones.
func (g *Grants) listKeyHolders() []GrantAuthority {
	all := slices.Clone(g.Authorities)
	for _, a := range g.Dormant {
		all = append(all, a.GrantAuthority)
	}
	return all
}

func (g *Grants) reveal() (out grantSecrets) {
	if g == nil {
		return out
	}
	for _, a := range g.listKeyHolders() {
		for _, r := range a.Roots {
			out.Keys = append(out.Keys, r.Key.Reveal())
		}
	}
	for _, v := range g.Values {
		out.Values = append(out.Values, v.Content.Reveal())
	}
	return out
}

func (s *State) takeGrants(w grantSecrets) error {
	if s.Grants == nil {
		if len(w.Keys)+len(w.Values) > 0 {
			return errors.New("secrets without grants")
		}
		return nil
	}

	g := s.Grants
	keys := w.Keys
	for _, a := range g.listKeyHolders() {
		if len(a.Roots) == 0 || len(a.Roots) > len(keys) {
			return fmt.Errorf("authority %.80q lacks a root or its key", a.Name)
		}
		for i := range a.Roots {
			a.Roots[i].Key = cluster.NewSecret(keys[i])
		}
		keys = keys[len(a.Roots):]
	}

	if len(keys) > 0 || len(w.Values) != len(g.Values) {
		return errors.New("the secrets do not belong to the grants")
	}
	for i := range g.Values {
		g.Values[i].Content = cluster.NewSecret(w.Values[i])
	}
	return nil
}
