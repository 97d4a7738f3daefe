package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"rolekey/masterd/internal/purpose"
	"rolekey/rpc"
	"rolekey/seal"
)

// maxUnfinished is the number of data keys from which on Follow first finishes earlier changes.
// A keyring holds a limited number.
const maxUnfinished = 8

// Follow locks or unlocks the keyring as ordered. After a change it seals everything with the
// new data key, and drops the old ones; reseal does that with raft's data. After an error or
// a crash, the keys open as before, and the next call completes the change.
//
// It asks for the newest order when its turn has come. Otherwise it could encrypt the next
// lock key to somebody who was removed while it waited.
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

// resealAndDropOldKeys seals everything with the active data key, and drops the others.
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

// with calls f while nobody else uses the files, if the keyring is still that of this node.
func (v *Vault) with(ring *seal.Keyring, f func() error) error {
	v.files.Lock()
	defer v.files.Unlock()
	if v.Keyring() != ring {
		return errGone
	}
	return f()
}

// reseal seals the keys of this candidate with the active data key.
func (v *Vault) reseal(ring *seal.Keyring) error {
	for _, f := range [][2]string{
		{v.at.SigningKey(), purpose.SigningKey},
		{v.at.NextSigningKey(), purpose.SigningKey},
		{v.at.CandidateKey(), purpose.ClientKey},
		{v.at.NextCandidateKey(), purpose.ClientKey},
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
	// An interrupted recovery may have left a state there.
	return os.RemoveAll(v.at.RecoveryDir() + ".tmp")
}

// Unlock takes the lock key that a person brings. Open then succeeds.
func (v *Vault) Unlock(ctx seal.Context, key []byte) error {
	v.files.Lock()
	defer v.files.Unlock()
	return v.lock.Unlock(ctx, key)
}

// SealedLockKeys returns the encrypted copy of the lock key for a person, or those of all
// people if the name is "*".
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
