package lock

import (
	"fmt"
	"os"
	"path/filepath"

	"rolekey/internal/atomicfile"
	"rolekey/rpc"
	"rolekey/seal"
)

// Follow locks or unlocks the keyring as ordered. After a change of the lock, the keyring
// has another active key, and the caller seals everything with that. After an error, Follow
// can be called again.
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

// finish completes what an earlier call began. An error of Relock may come after the file
// was replaced.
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

// renew makes a lock key. Its copies are on disk before the keyring is locked with it, and
// those of the key before it remain until then. The same holds for the TPM's credential.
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

// sealedName is an empty file in a folder of copies, if the TPM may have sealed their lock key.
const sealedName = ".tpm"

func (l *Lock) markSealed(dir string) error {
	path := filepath.Join(dir, sealedName)
	if enrolled, _ := l.cfg.Enrollment.isEnrolled(); !enrolled || atomicfile.Exists(path) {
		return nil
	}
	return l.write(path, nil)
}

// hasLeftTPM reports whether the lock key must change because the enrollment has ended. The removed
// credential may remain in free blocks of the disk, and the TPM would decrypt it.
func (l *Lock) hasLeftTPM() bool {
	enrolled, known := l.cfg.Enrollment.isEnrolled()
	return known && !enrolled && atomicfile.Exists(filepath.Join(l.cfg.Paths.UnlockDir(), sealedName))
}

// relock locks the keyring with the next key, whose copies then replace those before.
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

// adopt puts the next folder of copies in its place if it belongs to the lock key with this
// id. Otherwise it removes that folder.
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

// remove removes a folder of copies.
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

// unlock writes the keyring unlocked, and removes the lock key and its copies.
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
