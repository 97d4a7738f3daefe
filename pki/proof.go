package pki

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"

	"rolekey/cluster"
)

const (
	// ExporterLabel is the label for exporting the TLS keying material that binds a joining node's
	// proof to its connection.
	ExporterLabel = "EXPORTER-rolekey-admission-v1"
	// ExporterSize is the length in bytes of the exported TLS keying material.
	ExporterSize = 32
)

// Claim is the data that a new node signs to prove that it holds a join token. The signing key is
// derived from the secret seed in the token.
type Claim struct {
	Cluster  cluster.UUID
	Record   cluster.UUID
	Name     cluster.Name
	Request  cluster.Digest     // hash of the join request's body
	Exporter [ExporterSize]byte // keying material exported from the request's TLS connection
}

func (c Claim) transcript() []byte {
	return transcript(domainProof, c.Cluster[:], c.Record[:], []byte(c.Name), c.Request[:], c.Exporter[:])
}

// Prove signs c with the Ed25519 key derived from a join token's seed. The signature proves possession
// of the token without sending the seed.
func Prove(seed cluster.Secret, c Claim) ([]byte, error) {
	if len(seed.Reveal()) != ed25519.SeedSize {
		return nil, fmt.Errorf("prove admission: want a seed of %d bytes", ed25519.SeedSize)
	}
	return ed25519.Sign(ed25519.NewKeyFromSeed(seed.Reveal()), c.transcript()), nil
}

// CheckProof verifies that sig is a signature of c made by Prove. On failure the error has
// CodeBadSignature.
func CheckProof(pub ed25519.PublicKey, c Claim, sig []byte) error {
	return checkSignature("admission proof", pub, c.transcript(), sig)
}

// Exporter returns the exported keying material (RFC 8446 §7.5) that binds a Claim to one TLS
// connection. Both ends of the connection compute the same value.
func Exporter(cs *tls.ConnectionState) ([ExporterSize]byte, error) {
	var out [ExporterSize]byte
	if cs == nil || !cs.HandshakeComplete || cs.Version != tls.VersionTLS13 {
		return out, errors.New("export keying material: want a TLS 1.3 connection")
	}
	b, err := cs.ExportKeyingMaterial(ExporterLabel, nil, ExporterSize)
	if err != nil {
		return out, fmt.Errorf("export keying material: %w", err)
	}
	copy(out[:], b)
	return out, nil
}
