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
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// During a renewal, a candidate has two signing keys: the old key and the new key. The new key is
// written to disk before it is reported to the master. A signature on a map or beacon counts as this
// node's if it was made with the key that the map lists. The map that introduces the new key is signed
// with both keys. The old key is destroyed on the master's request, but only after this node has
// received that map. Until then, this node needs the old key to sign the map.

// readNextSigning reads the signing key that was prepared for a renewal. It returns nil and no error if
// there is none.
func readNextSigning(ring *seal.Keyring, at paths.Layout) (ed25519.PrivateKey, error) {
	key, err := readSigning(ring, at.NextSigningKey())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return key, err
}

// SelectSigningKey tells the vault which signing key the map lists for this node. During a renewal the
// vault has two signing keys, and SelectSigningKey makes the listed key the current one.
func (v *Vault) SelectSigningKey(listed candmap.SigningKey) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.selectSigningKeyLocked(listed)
}

func (v *Vault) selectSigningKeyLocked(listed candmap.SigningKey) {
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

// newestLocked returns the most recently created signing key, which is the one that the next map should
// list.
func (v *Vault) newestLocked() ed25519.PrivateKey {
	if v.other == nil {
		return v.signing
	}
	if next, err := readNextSigning(v.ring, v.at); err == nil && next != nil {
		return next
	}
	return v.signing
}

// orderLocked carries out o, the master's request about signing keys. The parameter listed is the
// signing key that this node's map lists. If o.Keep is that key, the previous key is destroyed. If this
// node's newest key is in o.Avoid, a new key is created.
func (v *Vault) orderLocked(o *rpc.SigningOrder, listed candmap.SigningKey) error {
	v.selectSigningKeyLocked(listed)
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

	// A new key is needed. An earlier renewal may still be unfinished on this node although the map
	// already lists its key. Complete that renewal first.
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

// refreshLocked replaces the next signing key if that key was prepared long ago, for a renewal that was
// abandoned. Replacing the key is safe. If a committed map listed the key, the master would have put
// the key in o.Avoid, and refreshLocked would not be called.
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

// retireLocked completes a renewal once the map lists the new signing key: it destroys the previous
// key, and stores the new key in its place. It does nothing while the map does not list the new key
// yet.
func (v *Vault) retireLocked() error {
	if v.other == nil {
		return nil
	}

	next, err := readNextSigning(v.ring, v.at)
	if err != nil || next == nil || !next.Equal(v.signing) {
		return err
	}

	// A crash between the next two steps leaves the new key under both file names. openLocked cleans
	// that up.
	if err := v.ring.SealFile(v.at.SigningKey(), PurposeSigningKey, secretOf(next)); err != nil {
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
