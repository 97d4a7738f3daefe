package vault

import (
	"fmt"
	"os"
	"path/filepath"

	"rolekey/internal/atomicfile"
	"rolekey/rpc"
	"rolekey/seal"
)

// Follow applies the autolock settings in o: it locks the keyring on disk, replaces its lock key, or
// removes the lock, as needed. Whenever the lock changes, the keyring gets a new active key, with which
// the caller must re-encrypt its data. After an error, Follow can be called again.
func (l *Lock) Follow(ring *seal.Keyring, o rpc.LockOrder) error {
	err := l.finish(ring)
	if err == nil && o.On {
		err = l.lock(ring, o)
	} else if err == nil {
		err = l.unlock(ring)
	}
	if err != nil {
		return fmt.Errorf("lock keyring: %w", err)
	}
	return nil
}

// finish completes a change of the lock key that an earlier call of Follow left unfinished. It compares
// ring with the file on disk, because Keyring.Relock may fail after it has already replaced that file.
func (l *Lock) finish(ring *seal.Keyring) error {
	onDisk, _, err := seal.LockID(l.cfg.Paths.Keyring())
	if err != nil {
		return err
	}
	if id, _ := ring.Locked(); id != onDisk {
		return l.relock(ring)
	}
	return l.adopt(onDisk)
}

func (l *Lock) lock(ring *seal.Keyring, o rpc.LockOrder) error {
	id, locked := ring.Locked()
	dir := l.cfg.Paths.UnlockDir()
	ix := readIndex(dir)
	if !locked || ix.Lock != id.String() || ix.Generation != o.Generation || ix.excludes(o) || l.hasLeftTPM() {
		return l.renew(ring, o)
	}

	if err := l.addCopies(dir, l.key, ring.Context(), ix, o); err != nil {
		return err
	}

	l.cfg.Enrollment.track(ring.Context(), id, l.key)
	if err := l.markSealed(dir); err != nil {
		return err
	}
	return l.keep(ring.Context(), l.key)
}

// renew creates a new lock key and locks the keyring with it. The new key's encrypted copies are
// written to disk before the keyring changes, and the old key's copies are kept until then. Likewise,
// the TPM credential holds both keys during the change.
func (l *Lock) renew(ring *seal.Keyring, o rpc.LockOrder) error {
	dir := l.cfg.Paths.NextUnlockDir()
	if err := l.cfg.Step("make directory"); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	next := seal.NewLockKey()
	if err := l.addCopies(dir, next, ring.Context(), index{}, o); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(l.cfg.Paths.MasterdDir()); err != nil {
		return err
	}

	if err := l.keep(ring.Context(), l.key, next); err != nil {
		return err
	}
	if err := l.cfg.Enrollment.addNext(ring.Context(), l.key, next); err != nil {
		return err
	}
	if err := l.markSealed(dir); err != nil {
		return err
	}

	l.next = next
	return l.relock(ring)
}

// sealedName is the name of an empty marker file next to the encrypted copies of a lock key. It exists
// if the TPM may have sealed that key.
const sealedName = ".tpm"

func (l *Lock) markSealed(dir string) error {
	path := filepath.Join(dir, sealedName)
	if enrolled, _ := l.cfg.Enrollment.isEnrolled(); !enrolled || atomicfile.Exists(path) {
		return nil
	}
	return l.write(path, nil)
}

// hasLeftTPM reports whether the TPM may have sealed the current lock key, and the credential has since
// been removed. The lock key must then be replaced, because the removed credential may survive in free
// blocks of the disk, and the TPM would still decrypt it.
func (l *Lock) hasLeftTPM() bool {
	enrolled, known := l.cfg.Enrollment.isEnrolled()
	return known && !enrolled && atomicfile.Exists(filepath.Join(l.cfg.Paths.UnlockDir(), sealedName))
}

// relock locks the keyring with l.next and makes that the current lock key. The encrypted copies of the
// new key then replace those of the old key.
func (l *Lock) relock(ring *seal.Keyring) error {
	if err := l.cfg.Step("lock keyring"); err != nil {
		return err
	}
	if err := ring.Relock(l.next); err != nil {
		return err
	}
	l.key = l.next
	l.cfg.Enrollment.track(ring.Context(), l.key.ID(), l.key)
	if err := l.adopt(l.key.ID()); err != nil || l.key.IsZero() {
		return err
	}
	return l.keep(ring.Context(), l.key)
}

// adopt renames the staging directory NextUnlockDir to UnlockDir, if it holds the encrypted copies of
// the lock key with this id. Otherwise it removes the staging directory.
func (l *Lock) adopt(id seal.KeyID) error {
	dir, next := l.cfg.Paths.UnlockDir(), l.cfg.Paths.NextUnlockDir()
	if atomicfile.Missing(next) {
		return nil
	}
	if readIndex(next).Lock != id.String() {
		return l.remove(next)
	}

	if err := l.remove(dir); err != nil {
		return err
	}

	if err := l.cfg.Step("rename directory"); err != nil {
		return err
	}
	if err := os.Rename(next, dir); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.cfg.Paths.MasterdDir())
}

// remove durably deletes dir, a directory of encrypted copies of a lock key, if it exists.
func (l *Lock) remove(dir string) error {
	if atomicfile.Missing(dir) {
		return nil
	}
	if err := l.cfg.Step("remove directory"); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.cfg.Paths.MasterdDir())
}

// unlock turns autolock off on this node: it rewrites the keyring without a lock, and removes the lock
// key and its encrypted copies.
func (l *Lock) unlock(ring *seal.Keyring) error {
	if _, locked := ring.Locked(); locked {
		l.next = seal.LockKey{}
		if err := l.relock(ring); err != nil {
			return err
		}
	}
	if err := l.remove(l.cfg.Paths.UnlockDir()); err != nil {
		return err
	}
	return l.Forget()
}
