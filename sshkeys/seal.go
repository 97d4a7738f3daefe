package sshkeys

import (
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/binary"
	"errors"
	"fmt"

	"rolekey/cluster"
)

// sealDomain is the domain separation string at the start of the HPKE info with which a shared SSH key
// is encrypted. sshkeys/README.rst specifies the format.
const sealDomain = "rolekey shared ssh key v1"

// SealContext identifies an encrypted SSH key and the node that it is meant for. Decryption fails
// unless it uses the same context as the encryption did.
type SealContext struct {
	Cluster     cluster.UUID
	Node        cluster.NodeID
	Incarnation uint64
	Key         cluster.SSHKey // public key of the encrypted private key
}

func (c SealContext) info() []byte {
	sum := cluster.DigestOf(c.Key.Blob)
	var incarnation [8]byte
	binary.BigEndian.PutUint64(incarnation[:], c.Incarnation)
	var out []byte
	for _, part := range [][]byte{[]byte(sealDomain), c.Cluster[:], c.Node[:], incarnation[:], sum[:]} {
		out = binary.BigEndian.AppendUint32(out, uint32(len(part)))
		out = append(out, part...)
	}
	return out
}

func kem() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

// Recipient holds an HPKE key pair with which a daemon receives encrypted SSH keys. The pair exists
// only in memory, so data encrypted to it cannot be decrypted after the daemon exits.
type Recipient struct{ key func() hpke.PrivateKey } // key is a closure so that fmt cannot print it

// NewRecipient returns a Recipient with a newly generated key pair.
func NewRecipient() (*Recipient, error) {
	key, err := kem().GenerateKey()
	if err != nil {
		return nil, fmt.Errorf("make recipient key: %w", err)
	}
	return &Recipient{func() hpke.PrivateKey { return key }}, nil
}

// Public returns the recipient's public key, which senders pass to Seal.
func (r *Recipient) Public() []byte { return r.key().PublicKey().Bytes() }

// Open decrypts a private SSH key that Seal encrypted, and checks that it matches the public key c.Key.
func (r *Recipient) Open(sealed []byte, c SealContext) (cluster.Secret, error) {
	text, err := hpke.Open(r.key(), hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), c.info(), sealed)
	if err != nil {
		return cluster.Secret{}, errors.New("open sealed ssh key: it was changed, or encrypted for another node, another key or an earlier run of this daemon")
	}

	secret := cluster.NewSecret(text)
	signer, err := ParsePrivate(secret)
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("open sealed ssh key: %w", err)
	}
	if !c.Key.Equal(KeyOf(signer.PublicKey())) {
		return cluster.Secret{}, errors.New("open sealed ssh key: the private key does not belong to the public key")
	}
	return secret, nil
}

// Seal encrypts a private SSH key to the recipient's public key. The result can be decrypted only with
// the same context c. Seal uses HPKE (RFC 9180) in base mode with X25519, HKDF-SHA256 and
// ChaCha20-Poly1305.
func Seal(private cluster.Secret, recipient []byte, c SealContext) ([]byte, error) {
	to, err := kem().NewPublicKey(recipient)
	if err != nil {
		return nil, fmt.Errorf("seal ssh key: recipient: %w", err)
	}
	sealed, err := hpke.Seal(to, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), c.info(), private.Reveal())
	if err != nil {
		return nil, fmt.Errorf("seal ssh key: %w", err)
	}
	return sealed, nil
}
