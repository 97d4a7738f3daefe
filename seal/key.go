package seal

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"

	"rolekey/cluster"
)

const keySize = 32

// HKDF info strings for the values that are derived from a data key.
const (
	infoKeyID     = "rolekey data key id 1"
	infoRecordKey = "rolekey record key 1"
)

// KeyID identifies a key. It is derived from the key, but reveals nothing about it.
type KeyID [8]byte

// String returns 16 hex digits.
func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// State says whether a data key encrypts new data or only decrypts old data.
type State uint8

// Values of State. A keyring has one Active key, which encrypts new data. Retiring keys are kept only
// to decrypt existing data.
const (
	Active State = iota + 1
	Retiring
)

// String returns the name of the state as written in the keyring file.
func (s State) String() string {
	switch s {
	case Active:
		return "active"
	case Retiring:
		return "retiring"
	default:
		return fmt.Sprintf("state(%d)", uint8(s))
	}
}

// KeyInfo describes a data key without revealing it.
type KeyInfo struct {
	ID    KeyID
	State State
}

// dataKey is one encryption key in a keyring, together with the key's ID and cipher. Other types hold a
// dataKey only by pointer. Package fmt prints a nested pointer as an address, and so does not reveal
// the key.
type dataKey struct {
	KeyInfo
	secret cluster.Secret
	record cipher.AEAD
}

// newDataKey builds a dataKey from a 32-byte secret, deriving the key's ID and the cipher for records.
func newDataKey(secret []byte, state State) (*dataKey, error) {
	if len(secret) != keySize {
		return nil, fmt.Errorf("data key has %d bytes, want %d", len(secret), keySize)
	}

	id, err := hkdf.Key(sha256.New, secret, nil, infoKeyID, len(KeyID{}))
	if err != nil {
		return nil, fmt.Errorf("derive key id: %w", err)
	}

	rk, err := hkdf.Key(sha256.New, secret, nil, infoRecordKey, chacha20poly1305.KeySize)
	if err != nil {
		return nil, fmt.Errorf("derive record key: %w", err)
	}
	aead, err := chacha20poly1305.NewX(rk)
	if err != nil {
		return nil, fmt.Errorf("derive record key: %w", err)
	}

	return &dataKey{KeyInfo{KeyID(id), state}, cluster.NewSecret(secret), aead}, nil
}

// withState returns a copy of k with the given state.
func (k *dataKey) withState(state State) *dataKey {
	c := *k
	c.State = state
	return &c
}

// stream derives the cipher for one stream from k and the stream's salt and associated data.
func (k *dataKey) stream(salt, associated []byte) (cipher.AEAD, error) {
	sk, err := hkdf.Key(sha256.New, k.secret.Reveal(), salt, string(associated), chacha20poly1305.KeySize)
	if err != nil {
		return nil, fmt.Errorf("derive stream key: %w", err)
	}
	return chacha20poly1305.New(sk)
}

// Format implements fmt.Formatter. It prints only the key's ID and state.
func (k *dataKey) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "%s %s [redacted]", k.ID, k.State)
}

// keySet is an immutable snapshot of a keyring's contents.
type keySet struct {
	active *dataKey
	all    []*dataKey
	lock   LockKey // encrypts the keys in the keyring file; zero if they are in plaintext
}

// newKeySet builds a keySet from the given keys. There must be at most maxKeys keys, without
// duplicates, and exactly one of them must be active.
func newKeySet(keys []*dataKey, lock LockKey) (*keySet, error) {
	s := &keySet{all: keys, lock: lock}
	if len(keys) > maxKeys {
		return nil, fmt.Errorf("%d keys, the limit is %d", len(keys), maxKeys)
	}

	seen := make(map[KeyID]bool, len(keys))
	for _, k := range keys {
		if seen[k.ID] {
			return nil, fmt.Errorf("key %s is listed twice", k.ID)
		}
		seen[k.ID] = true

		if k.State != Active {
			continue
		}
		if s.active != nil {
			return nil, fmt.Errorf("keys %s and %s are both active", s.active.ID, k.ID)
		}
		s.active = k
	}

	if s.active == nil {
		return nil, fmt.Errorf("none of %d keys is active", len(keys))
	}
	return s, nil
}

func (s *keySet) find(id KeyID) (*dataKey, error) {
	for _, k := range s.all {
		if k.ID == id {
			return k, nil
		}
	}
	return nil, fmt.Errorf("key %s: %w", id, ErrWrongKey)
}
