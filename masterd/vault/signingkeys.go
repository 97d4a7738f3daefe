package vault

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/masterd/internal/purpose"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// During a renewal a candidate has two signing keys: the one in use and the next
// one, which is on disk before the master hears of it. A map or beacon counts as
// signed by this node if the signature is of the key that the map lists. The map
// that introduces the next key is signed with both keys. The old key is destroyed
// when the master orders it and this node holds that map. Destroying it earlier
// would leave the voter unable to help publish the map.

// readNextSigning returns nil if there is no second key.
func readNextSigning(ring *seal.Keyring, at paths.Layout) (ed25519.PrivateKey, error) {
	key, err := readSigning(ring, at.NextSigningKey())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return key, err
}

// Settle tells the vault which signing key the map lists for this node.
func (v *Vault) Settle(listed candmap.SigningKey) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.settleLocked(listed)
}

func (v *Vault) settleLocked(listed candmap.SigningKey) {
	if v.other != nil && bytes.Equal(candmap.PublicHalf(v.other), listed) {
		v.signing, v.other = v.other, v.signing
	}
}

// Signers returns all signing keys. The one that the map lists comes first.
func (v *Vault) Signers() []ed25519.PrivateKey {
	v.mu.Lock()
	defer v.mu.Unlock()
	var keys []ed25519.PrivateKey
	for _, k := range []ed25519.PrivateKey{v.signing, v.other} {
		if k != nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// newestLocked returns the key that was made last. The next map is to list it.
func (v *Vault) newestLocked() ed25519.PrivateKey {
	if v.other == nil {
		return v.signing
	}
	if next, err := readNextSigning(v.ring, v.at); err == nil && next != nil {
		return next
	}
	return v.signing
}

// orderLocked carries out the master's order about signing keys.
func (v *Vault) orderLocked(o *rpc.SigningOrder, listed candmap.SigningKey) error {
	v.settleLocked(listed)
	if len(listed) > 0 && bytes.Equal(o.Keep, listed) {
		if !bytes.Equal(candmap.PublicHalf(v.signing), listed) {
			return keysLost("the signing key that the map lists is not here")
		}
		if err := v.retireLocked(); err != nil {
			return err
		}
	}

	avoided := func() bool {
		newest := candmap.PublicHalf(v.newestLocked())
		return slices.ContainsFunc(o.Avoid, func(k candmap.SigningKey) bool { return bytes.Equal(k, newest) })
	}
	if !avoided() {
		return v.refreshLocked(o, listed)
	}

	// The map lists the key of an earlier renewal that was not completed here.
	if err := v.retireLocked(); err != nil {
		return err
	}
	if v.other != nil {
		return errors.New("make signing key: the one before is still needed")
	}

	if err := createSigning(v.ring, v.at.NextSigningKey()); err != nil {
		return err
	}
	next, err := readNextSigning(v.ring, v.at)
	v.other = next
	return err
}

// refreshLocked replaces a next key that was prepared long ago for a renewal that
// was given up. No committed map lists that key: otherwise the master's order
// would say to avoid it.
func (v *Vault) refreshLocked(o *rpc.SigningOrder, listed candmap.SigningKey) error {
	if len(o.Avoid) == 0 || v.other == nil || !bytes.Equal(candmap.PublicHalf(v.signing), listed) || !pki.LiesLong(v.at.NextSigningKey(), time.Now()) {
		return nil
	}
	if err := createSigning(v.ring, v.at.NextSigningKey()); err != nil {
		return err
	}
	next, err := readNextSigning(v.ring, v.at)
	if err == nil {
		clear(v.other)
		v.other = next
	}
	return err
}

// retireLocked destroys the key before the one that the map lists. It keeps a next
// key, which the map does not list yet.
func (v *Vault) retireLocked() error {
	if v.other == nil {
		return nil
	}
	next, err := readNextSigning(v.ring, v.at)
	if err != nil || next == nil || !next.Equal(v.signing) {
		return err
	}
	// A crash in between leaves the key under both names.
	if err := v.ring.SealFile(v.at.SigningKey(), purpose.SigningKey, secretOf(next)); err != nil {
		return fmt.Errorf("retire signing key: %w", err)
	}
	if err := atomicfile.Remove(v.at.NextSigningKey()); err != nil {
		return fmt.Errorf("retire signing key: %w", err)
	}
	clear(v.other)
	v.other = nil
	return nil
}

func secretOf(key ed25519.PrivateKey) cluster.Secret { return cluster.NewSecret(key.Seed()) }
