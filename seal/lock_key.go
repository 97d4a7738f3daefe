package seal

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"

	"rolekey/cluster"
)

// HKDF info strings for the values that are derived from a LockKey.
const (
	infoLockID  = "rolekey lock key id 1"
	infoLockBox = "rolekey lock keyring key 1"
)

// LockKey is a key-encryption key that "locks" a node's keyring by encrypting the data keys in the
// keyring file. The zero LockKey means "not locked". To compare two lock keys, compare their IDs.
type LockKey struct{ secret cluster.Secret }

// NewLockKey returns a new random key.
func NewLockKey() LockKey {
	secret := make([]byte, keySize)
	_, _ = rand.Read(secret) // never fails
	return LockKey{cluster.NewSecret(secret)}
}

// IsZero reports whether there is no key.
func (k LockKey) IsZero() bool { return k.secret.IsZero() }

// ID returns an identifier that is derived from the key but reveals nothing about it. The zero LockKey
// has the zero ID.
func (k LockKey) ID() (id KeyID) {
	if !k.IsZero() {
		copy(id[:], k.derive(infoLockID, len(id)))
	}
	return id
}

// Format implements fmt.Formatter. It prints only the key's ID.
func (k LockKey) Format(f fmt.State, _ rune) {
	if k.IsZero() {
		_, _ = fmt.Fprint(f, "no lock key")
		return
	}
	_, _ = fmt.Fprintf(f, "lock key %s [redacted]", k.ID())
}

// box returns the cipher that encrypts the data keys.
func (k LockKey) box() cipher.AEAD {
	aead, err := chacha20poly1305.NewX(k.derive(infoLockBox, chacha20poly1305.KeySize))
	if err != nil {
		panic(err) // unreachable: NewX fails only if the key has the wrong length
	}
	return aead
}

func (k LockKey) derive(info string, n int) []byte {
	b, err := hkdf.Key(sha256.New, k.secret.Reveal(), nil, info, n)
	if err != nil {
		panic(err) // unreachable: HKDF fails only if n is about 8 KiB or more
	}
	return b
}
