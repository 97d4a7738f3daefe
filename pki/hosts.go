package pki

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
)

// HostsType is the media type of a node's signed statement of its SSH host keys. It appears in "type",
// the first member of the statement's JSON.
const HostsType = "application/vnd.rolekey.host-keys.v1+json"

// Hosts is a statement in which a node reports the host keys and port of its own sshd. Package sshkeys
// decides whether the keys are acceptable.
type Hosts struct {
	Cluster     cluster.UUID
	Node        cluster.NodeID
	Incarnation uint64
	Issued      time.Time // in UTC and whole milliseconds; increases with each statement
	Port        uint16
	Keys        []cluster.SSHKey // sorted by type and blob, without duplicates
}

type wireHosts struct {
	Type        string           `json:"type"`
	Cluster     cluster.UUID     `json:"cluster"`
	Node        cluster.NodeID   `json:"node"`
	Incarnation uint64           `json:"incarnation"`
	Issued      time.Time        `json:"issued"`
	Port        uint16           `json:"ssh_port"`
	Keys        []cluster.SSHKey `json:"host_keys"`
}

// SignedHosts is the signed wire form of a Hosts statement. Use Open to verify it and get its contents.
type SignedHosts struct {
	Statement []byte `json:"statement"` // the Hosts value, encoded as JSON
	Key       []byte `json:"key"`       // the signer's SubjectPublicKeyInfo, DER
	Signature []byte `json:"signature"`
}

// SignHosts encodes and signs h. key is the private key of the node's identity certificate.
func SignHosts(key crypto.Signer, h Hosts) (SignedHosts, error) {
	if err := h.check(); err != nil {
		return SignedHosts{}, fmt.Errorf("sign host keys: %w", err)
	}

	statement, err := json.Marshal(wireHosts{HostsType, h.Cluster, h.Node, h.Incarnation, h.Issued, h.Port, h.Keys})
	if err != nil {
		return SignedHosts{}, fmt.Errorf("sign host keys: %w", err)
	}
	pub, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return SignedHosts{}, fmt.Errorf("sign host keys: %w", err)
	}

	message := transcript(domainHosts, statement)
	opts := crypto.SignerOpts(crypto.Hash(0))
	if _, ok := key.Public().(*ecdsa.PublicKey); ok {
		sum := sha256.Sum256(message)
		message = sum[:]
		opts = crypto.SHA256
	}
	sig, err := key.Sign(rand.Reader, message, opts)
	if err != nil {
		return SignedHosts{}, fmt.Errorf("sign host keys: %w", err)
	}
	return SignedHosts{statement, pub, sig}, nil
}

// Open verifies the signature and returns the decoded statement. The SHA-256 of the signer's public key
// must be in pins. The statement is not parsed until both checks have passed.
func (s SignedHosts) Open(pins []cluster.Digest) (Hosts, error) {
	if len(s.Statement) > maxHosts || len(s.Key) > maxCSR || len(s.Signature) > maxSignature {
		return Hosts{}, cluster.Errorf(cluster.CodeTooLarge, "host keys: over %d bytes", maxHosts)
	}

	if !slices.Contains(pins, cluster.DigestOf(s.Key)) {
		return Hosts{}, cluster.Errorf(cluster.CodeIdentityMismatch, "host keys: the signing key is not an identity key of the node")
	}

	pub, err := x509.ParsePKIXPublicKey(s.Key)
	if err == nil {
		err = CheckPublicKey(pub)
	}
	if err != nil {
		return Hosts{}, cluster.Errorf(cluster.CodeBadSignature, "host keys: %v", err)
	}

	if !verifies(pub, transcript(domainHosts, s.Statement), s.Signature) {
		return Hosts{}, cluster.Errorf(cluster.CodeBadSignature, "host keys: the signature does not verify")
	}

	h, err := parseHosts(s.Statement)
	if err != nil {
		return Hosts{}, cluster.Errorf(cluster.CodeBadFormat, "host keys: %v", err)
	}
	return h, nil
}

func verifies(pub crypto.PublicKey, message, sig []byte) bool {
	switch k := pub.(type) {
	case *ecdsa.PublicKey:
		sum := sha256.Sum256(message)
		return ecdsa.VerifyASN1(k, sum[:], sig)
	case ed25519.PublicKey:
		return ed25519.Verify(k, message, sig)
	}
	return false
}

// parseHosts decodes and validates a node's statement of its SSH host keys. It accepts only the
// canonical JSON that SignHosts writes: encoding the result again must yield exactly b.
func parseHosts(b []byte) (Hosts, error) {
	var w wireHosts
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&w); err != nil {
		return Hosts{}, errors.New("not a statement of host keys")
	}
	if w.Type != HostsType {
		return Hosts{}, fmt.Errorf("type %.60q, want %s", w.Type, HostsType)
	}

	again, err := json.Marshal(w)
	if err != nil || !bytes.Equal(again, b) {
		return Hosts{}, errors.New("not the canonical encoding")
	}

	h := Hosts{w.Cluster, w.Node, w.Incarnation, w.Issued, w.Port, w.Keys}
	return h, h.check()
}

func (h Hosts) check() error {
	switch {
	case h.Cluster.IsZero() || h.Node.IsZero() || h.Incarnation == 0 || h.Port == 0:
		return errors.New("cluster, node, incarnation and port must be set")
	case h.Issued.Location() != time.UTC || !h.Issued.Equal(h.Issued.Truncate(time.Millisecond)) || h.Issued.Unix() <= 0:
		return errors.New("the time must be in UTC and whole milliseconds")
	case len(h.Keys) == 0 || len(h.Keys) > MaxHostKeys:
		return fmt.Errorf("%d keys, want 1 to %d", len(h.Keys), MaxHostKeys)
	}

	for i, k := range h.Keys {
		if i > 0 && CompareHostKeys(h.Keys[i-1], k) >= 0 {
			return errors.New("the keys must be sorted, without duplicates")
		}
	}
	return nil
}

// CompareHostKeys compares two keys by type and then by blob, which is the order required for
// Hosts.Keys.
func CompareHostKeys(a, b cluster.SSHKey) int {
	if a.Type != b.Type {
		if a.Type < b.Type {
			return -1
		}
		return 1
	}
	return bytes.Compare(a.Blob, b.Blob)
}
