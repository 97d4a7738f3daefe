package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"rolekey/rpc"
	"rolekey/seal"
)

// maxUnfinished keeps the keyring from filling up. Each interrupted key change leaves an extra data key
// in the keyring. Once there are this many keys, Follow completes the interrupted changes before it
// starts another.
const maxUnfinished = 8

// Follow locks or unlocks the keyring according to the autolock settings. The first callback returns
// the newest settings, and the second must re-encrypt raft's data. After a change, Follow encrypts
// everything again with the new data key, and drops the old data keys. After an error or a crash, the
// keys can be decrypted as before, and the next call completes the change.
//
// Calls of Follow run one at a time, and each call reads the settings only after the previous call has
// finished. With settings from before the wait, Follow could encrypt the next lock key to somebody who
// has been removed in the meantime.
func (v *Vault) Follow(newest func() (rpc.LockOrder, error), reseal func() error) error {
	v.following.Lock()
	defer v.following.Unlock()

	o, err := newest()
	if err != nil {
		return err
	}

	ring := v.Keyring()
	if ring == nil {
		return errGone
	}

	if len(ring.Keys()) >= maxUnfinished {
		err = v.resealAndDropOldKeys(ring, reseal)
	}
	if err == nil {
		err = v.with(ring, func() error { return v.lock.Follow(ring, o) })
	}
	if err != nil || len(ring.Keys()) == 1 {
		return err
	}

	return v.resealAndDropOldKeys(ring, reseal)
}

// resealAndDropOldKeys encrypts the key files again with the active data key, calls reseal to do the
// same for raft's data, and then drops the other data keys.
func (v *Vault) resealAndDropOldKeys(ring *seal.Keyring, reseal func() error) error {
	if err := v.with(ring, func() error { return v.reseal(ring) }); err != nil {
		return err
	}
	if err := reseal(); err != nil {
		return err
	}
	return v.with(ring, func() error {
		if err := v.step("drop data keys"); err != nil {
			return err
		}
		return ring.DropRetiring()
	})
}

var errGone = errors.New("this node has no candidate keys any more")

// with calls f while holding v.files. It returns errGone instead if ring is not the vault's keyring any
// more.
func (v *Vault) with(ring *seal.Keyring, f func() error) error {
	v.files.Lock()
	defer v.files.Unlock()
	if v.Keyring() != ring {
		return errGone
	}
	return f()
}

// reseal encrypts this candidate's private key files again with the active data key of ring.
func (v *Vault) reseal(ring *seal.Keyring) error {
	for _, f := range [][2]string{
		{v.at.SigningKey(), PurposeSigningKey},
		{v.at.NextSigningKey(), PurposeSigningKey},
		{v.at.CandidateKey(), PurposeClientKey},
		{v.at.NextCandidateKey(), PurposeClientKey},
	} {
		secret, err := ring.OpenFile(f[0], f[1])
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}

		if err == nil {
			err = v.step("seal key again")
		}
		if err == nil {
			err = ring.SealFile(f[0], f[1], secret)
		}
		if err != nil {
			return fmt.Errorf("seal candidate keys again: %w", err)
		}
	}

	// Remove the temporary directory in which an interrupted recovery may have left a copy of the
	// state.
	return os.RemoveAll(v.at.RecoveryDir() + ".tmp")
}

// Unlock unlocks the keyring with key, the lock key that a person has supplied. Afterwards, Open
// succeeds.
func (v *Vault) Unlock(ctx seal.Context, key []byte) error {
	v.files.Lock()
	defer v.files.Unlock()
	return v.lock.Unlock(ctx, key)
}

// SealedLockKeys returns the lock key encrypted to the named person, or the encrypted copies for all
// people if name is "*".
func (v *Vault) SealedLockKeys(name string) ([][]byte, error) {
	v.files.Lock()
	defer v.files.Unlock()
	return v.lock.Sealed(name)
}

// Unlockers returns the names of the people who can unlock this candidate.
func (v *Vault) Unlockers() []string {
	v.files.Lock()
	defer v.files.Unlock()
	return v.lock.People()
}
