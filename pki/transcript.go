package pki

import (
	"crypto/ed25519"
	"encoding/binary"

	"rolekey/cluster"
)

// Domain separation strings. Each signed message begins with one of them, so that a signature made for
// one purpose cannot be used for another.
const (
	domainProof      = "rolekey/admission-proof/v1"
	domainPossession = "rolekey/signing-key/v1"
	domainHosts      = "rolekey/host-keys/v1"
)

// transcript builds the message to sign by concatenating domain and fields. Each part is prefixed with
// its length, so that different inputs never produce the same bytes.
func transcript(domain string, fields ...[]byte) []byte {
	t := binary.BigEndian.AppendUint32(nil, uint32(len(domain)))
	t = append(t, domain...)
	for _, f := range fields {
		t = binary.BigEndian.AppendUint32(t, uint32(len(f)))
		t = append(t, f...)
	}
	return t
}

// checkSignature verifies the Ed25519 signature of a message. It also rejects any key that
// CheckPublicKey would reject. The parameter what describes the signed data, and is used as the
// prefix of error messages.
func checkSignature(what string, pub ed25519.PublicKey, message, sig []byte) error {
	if err := checkEd25519(pub); err != nil {
		return cluster.Errorf(cluster.CodeBadSignature, "%s: %v", what, err)
	}
	if !ed25519.Verify(pub, message, sig) {
		return cluster.Errorf(cluster.CodeBadSignature, "%s: the signature does not verify", what)
	}
	return nil
}
