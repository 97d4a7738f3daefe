package pki

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"

	"rolekey/cluster"
)

// ProvePossession returns a signature by which a node proves that it holds the private signing key. The
// signature covers the public key, the cluster's id, the node and its incarnation.
func ProvePossession(key ed25519.PrivateKey, id cluster.UUID, node cluster.NodeID, incarnation uint64) ([]byte, error) {
	if len(key) != ed25519.PrivateKeySize {
		return nil, errors.New("prove possession: not an Ed25519 private key")
	}
	pub, _ := key.Public().(ed25519.PublicKey)
	return ed25519.Sign(key, possession(pub, id, node, incarnation)), nil
}

// CheckPossession verifies a signature made by ProvePossession. A signing key must pass this check
// before it is added to the candidate map. On failure the error has CodeBadSignature.
func CheckPossession(pub ed25519.PublicKey, id cluster.UUID, node cluster.NodeID, incarnation uint64, sig []byte) error {
	return checkSignature("possession of the signing key", pub, possession(pub, id, node, incarnation), sig)
}

func possession(pub ed25519.PublicKey, id cluster.UUID, node cluster.NodeID, incarnation uint64) []byte {
	return transcript(domainPossession, id[:], node[:], binary.BigEndian.AppendUint64(nil, incarnation), pub)
}
