package state

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// LevelKnownKeys is the feature level from which the state records which machines know a key or a secret
// that they do not receive any more.
const LevelKnownKeys = 14

// KeyKind is a kind of key that several nodes hold, and that no map can revoke.
type KeyKind string

// The kinds of KnownKey.
const (
	KeyClusterCA KeyKind = "cluster-ca" // the private key of the cluster's CA
	KeyRAPI      KeyKind = "rapi"       // the private key of the site's own certificate for the remote API
	KeySecret    KeyKind = "secret"     // the value of a secret that grants distribute
)

// KnownKey records the machines that have held a key, and do not receive it any more. The record outlasts
// the key's replacement, because an administrator can set the same key again. Its slices are replaced,
// never modified.
type KnownKey struct {
	Kind KeyKind `json:"kind"`

	// Digest identifies the key. It is the digest of the CA's certificate, the digest of the remote API's
	// public key, or the secret's GrantValue.Digest.
	Digest cluster.Digest `json:"digest"`

	// Salt is the salt of a secret's Digest. It is as confidential as the value was, so that Digest lets
	// nobody test a guess.
	Salt cluster.Secret `json:"-"`

	// Secrets holds the sorted names of the secrets that currently have this value.
	Secrets []string `json:"secrets,omitempty"`

	Holders []KeyHolder `json:"holders,omitempty"`

	// Omitted is when holders were last dropped for lack of space. It is zero if Holders is complete.
	Omitted time.Time `json:"omitted,omitzero"`

	// WasExposed is set if a machine stopped receiving the key while the key was in use. Such records are
	// the last to be dropped for lack of space.
	WasExposed bool `json:"was_exposed,omitempty"`
}

// KeyHolder is an incarnation of a node that has held a key. Time is when it stopped receiving the key.
// A zero Node stands for former candidates that GrantValue.KnownTo does not name.
type KeyHolder struct {
	LostRole
	AsCandidate bool `json:"as_candidate,omitempty"` // it held the key as a master candidate
}

// ListKnownKeys returns the records of the keys that are in use, and that a machine knows although it does
// not receive them. Below LevelKnownKeys, the result has only what deriveKnownKeys can find.
func (s *State) ListKnownKeys() []KnownKey {
	all := s.KnownKeys
	if s.FeatureLevel < LevelKnownKeys {
		all = s.deriveKnownKeys()
	}
	if len(all) == 0 {
		return nil
	}

	keys := s.listKeys()
	return selectRecords(all, func(k KnownKey) bool {
		isNextCA := k.Kind == KeyClusterCA && k.Digest != cluster.DigestOf(s.CA.Cert)
		return k.isAmong(keys) && !isNextCA
	})
}

// listKeys returns a KnownKey without holders for each key that the state has. Each secret has an element
// of its own, even if another secret has the same value.
func (s *State) listKeys() []KnownKey {
	keys := []KnownKey{{Kind: KeyClusterCA, Digest: cluster.DigestOf(s.CA.Cert)}}
	if s.CA.Next != nil {
		keys = append(keys, KnownKey{Kind: KeyClusterCA, Digest: cluster.DigestOf(s.CA.Next.Cert)})
	}
	if len(s.RAPI.Cert) > 0 {
		keys = append(keys, KnownKey{Kind: KeyRAPI, Digest: digestPublicKey(s.RAPI.Cert)})
	}

	for _, v := range s.Grants.listSecrets() {
		salt := cluster.NewSecret(v.Content.Reveal()[:grants.SaltSize])
		keys = append(keys, KnownKey{Kind: KeySecret, Digest: v.Digest, Salt: salt, Secrets: []string{v.Name}})
	}
	return keys
}

func (g *Grants) listSecrets() []GrantValue {
	if g == nil {
		return nil
	}
	return selectRecords(g.Values, func(v GrantValue) bool { return v.Kind == ValueSecret })
}

// digestPublicKey returns the digest of the public key in the first certificate of a PEM chain. A renewed
// certificate for the same key therefore has the same result. If the chain has no readable certificate, the
// result is the digest of the chain.
func digestPublicKey(chain []byte) cluster.Digest {
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			return cluster.DigestOf(cert.RawSubjectPublicKeyInfo)
		}
	}
	return cluster.DigestOf(chain)
}

// isAmong reports whether the record k is about one of the keys, which come from listKeys.
func (k *KnownKey) isAmong(keys []KnownKey) bool {
	if k.Kind == KeySecret {
		return len(k.Secrets) > 0
	}
	return slices.ContainsFunc(keys, k.isAbout)
}

// isAbout reports whether the record k is about key, which comes from listKeys.
func (k *KnownKey) isAbout(key KnownKey) bool {
	if key.Kind == KeySecret {
		return slices.Contains(k.Secrets, key.Secrets[0])
	}
	return k.Kind == key.Kind && k.Digest == key.Digest
}

// hasValue reports whether the record k is about the value of the secret v.
func (k *KnownKey) hasValue(v *GrantValue) bool {
	return k.Kind == KeySecret && grants.Commitment(k.Salt.Reveal(), v.Content.Reveal()[grants.SaltSize:]) == k.Digest
}

// listEqualSecrets returns the sorted names of the secrets that have the same value as the named secret,
// including that name.
func (g *Grants) listEqualSecrets(name string) (names []string) {
	own := g.Value(ValueSecret, name)
	for _, v := range g.listSecrets() {
		if v.Size == own.Size && bytes.Equal(v.Content.Reveal()[grants.SaltSize:], own.Content.Reveal()[grants.SaltSize:]) {
			names = append(names, v.Name)
		}
	}
	return names
}

// receivesKey reports whether the given incarnation of a node receives the key k, which must be in use. A
// candidate receives every key, and any other node the secrets of its grants that are not withheld.
func (s *State) receivesKey(id cluster.NodeID, incarnation uint64, k *KnownKey) bool {
	n := s.Nodes[id]
	if n == nil || n.Incarnation != incarnation {
		return false
	}
	return n.listed() || slices.ContainsFunc(s.GrantsOf(id).Items, func(i *grants.Item) bool {
		return slices.Contains(k.Secrets, i.Secret) && !s.IsWithheldUntilPromotion(n, i.Name)
	})
}

// hasNeverJoined reports whether the node has never used its identity, and so has received nothing.
func (n *Node) hasNeverJoined() bool { return !n.Joined && n.Incarnation <= 1 }

// revealSalts returns the salts of the records about secrets, for the confidential part of a snapshot.
func (s *State) revealSalts() (salts [][]byte) {
	for _, k := range s.KnownKeys {
		if k.Kind == KeySecret {
			salts = append(salts, k.Salt.Reveal())
		}
	}
	return salts
}

// takeSalts is the inverse of revealSalts.
func (s *State) takeSalts(salts [][]byte) error {
	for i, k := range s.KnownKeys {
		if k.Kind != KeySecret {
			continue
		}
		if len(salts) == 0 || len(salts[0]) != grants.SaltSize {
			return errors.New("the record of a known secret lacks its salt")
		}
		s.KnownKeys[i].Salt = cluster.NewSecret(salts[0])
		salts = salts[1:]
	}

	if len(salts) > 0 {
		return errors.New("there are more salts than records of known secrets")
	}
	return nil
}
