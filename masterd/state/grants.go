package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Grants says what the nodes get for their services. It is immutable.
type Grants struct {
	Text        string           `json:"text"` // the file as root wrote it
	Config      grants.Config    `json:"config"`
	Authorities []GrantAuthority `json:"authorities,omitempty"` // by name
	Values      []GrantValue     `json:"values,omitempty"`      // by kind and name
	// People has the certificates that people got, oldest first.
	People []PersonCertificate `json:"people,omitempty"`
	// Moved lists grants that got another authority while certificates of the one before are
	// still valid.
	Moved []MovedGrant `json:"moved,omitempty"`
	// Renewals has the grants for which root has ordered new certificates.
	Renewals []GrantRenewal `json:"renewals,omitempty"`
	// Replaced has the exposed secrets that units may still run with, from feature level 12 on.
	Replaced []ReplacedSecret `json:"replaced,omitempty"`
	// Held is set after a recovery that did not know the newest revocations: the nodes keep
	// what they trust until the master has learned them, or has replaced the authorities.
	Held cluster.Digest `json:"held,omitzero"`

	// These are derived from the other fields.
	catalog *grants.Catalog // nil: Config, Authorities or Values have changed
	trust   cluster.Digest
}

// GrantAuthority issues certificates for services. Only snapshots contain its keys.
type GrantAuthority struct {
	Name    string      `json:"name"`
	Roots   []GrantRoot `json:"roots"`          // the first one issues; all are trusted
	Next    bool        `json:"next,omitempty"` // the last root is the next one to issue
	Number  uint64      `json:"number"`         // of the list of revoked certificates
	Updated time.Time   `json:"updated"`        // when that list last changed
	Revoked []Revoked   `json:"revoked,omitempty"`
	// LastRevoked is when a certificate was last added to Revoked. It is zero if that was below feature
	// level 10, or is not known after a recovery.
	LastRevoked time.Time `json:"last_revoked,omitzero"`
	// Known is set while a node that is no candidate any more knows the keys of all roots. Then
	// the authority must be renewed.
	Known bool `json:"known,omitempty"`
	// Rotation is set, from LevelServices on, until no service trusts a root that is being replaced.
	Rotation *GrantRotation `json:"rotation,omitempty"`
	// LeftBehind has the services without which the last rotation has gone on.
	LeftBehind []LeftBehind `json:"left_behind,omitempty"`
}

// GrantRoot is one certificate of an authority, with its key.
type GrantRoot struct {
	Cert []byte         `json:"cert"`          // DER
	Key  cluster.Secret `json:"-"`             // PKCS#8, DER
	Ends time.Time      `json:"ends,omitzero"` // of a former root: when the last certificate that it issued ends
}

// Revoked is a certificate that must not be accepted, until it ends by itself.
type Revoked struct {
	Serial grants.Serial `json:"serial"`
	Until  time.Time     `json:"until"`
	Keep   time.Duration `json:"keep,omitempty"` // Until, measured in the time for which the cluster has run
}

// GrantValue is a secret or a file that grants name.
type GrantValue struct {
	Kind    string         `json:"kind"` // ValueSecret, ValueFile
	Name    string         `json:"name"`
	Size    int            `json:"size"`
	Changed time.Time      `json:"changed"`
	Digest  cluster.Digest `json:"digest"` // grants.Commitment
	Content cluster.Secret `json:"-"`      // the salt, and after it the value
	// Exposed is when a node that knows the secret last lost the role of a candidate.
	Exposed time.Time `json:"exposed,omitzero"`
	// KnownTo has these losses from feature level 10 on, the oldest first. One without a node cannot be undone.
	KnownTo []LostRole `json:"known_to,omitempty"`
}

// Kinds of GrantValue.
const (
	ValueSecret = "secret"
	ValueFile   = "file"
)

// MovedGrant is a grant that had another authority before.
type MovedGrant struct {
	Grant     string        `json:"grant"`
	Authority string        `json:"authority"`
	Until     time.Time     `json:"until"`
	Keep      time.Duration `json:"keep,omitempty"` // Until, measured in the time for which the cluster has run
}

// Issued counts the issues of certificates to a node. One issue covers all certificates that
// the node asked for at once. It belongs to one incarnation.
type Issued struct {
	Incarnation uint64         `json:"incarnation"`
	Number      uint64         `json:"number"`  // of the newest issue
	Time        time.Time      `json:"time"`    // of the newest issue
	Request     cluster.Digest `json:"request"` // of the newest issue, to answer a repeated request
	List        cluster.Digest `json:"list"`    // the node's grants at that time
	Live        []IssuedSpan   `json:"live"`    // issues with certificates that may be valid
}

// IssuedSpan is a row of issues whose last certificate ends at a time.
type IssuedSpan struct {
	From  uint64        `json:"from"`
	To    uint64        `json:"to"`
	First time.Time     `json:"first"`          // when the first of its issues ends
	Until time.Time     `json:"until"`          // when the last one ends
	Keep  time.Duration `json:"keep,omitempty"` // Until, measured in the time for which the cluster has run
}

// Value returns a secret or file, or nil.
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

// Authority returns the authority with this name, or nil.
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

// Trust returns what the nodes know of the authorities.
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

// trustDigest returns what the settings in the roster say.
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
	Keys   [][]byte `json:"keys,omitempty"`   // of all roots, in their order
	Values [][]byte `json:"values,omitempty"` // in the order of Grants.Values
}

func (g *Grants) reveal() (out grantSecrets) {
	if g == nil {
		return out
	}
	for _, a := range g.Authorities {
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
	for _, a := range g.Authorities {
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
