package seal

import "fmt"

// LockID returns the ID of the LockKey that encrypts the keyring file at path, without decrypting the
// file. locked is false if the file is not encrypted.
func LockID(path string) (id KeyID, locked bool, err error) {
	text, err := readKeyring(path)
	if err != nil {
		return KeyID{}, false, fmt.Errorf("read keyring %s: %w", path, err)
	}
	return text.lock, text.lock != KeyID{}, nil
}

// Locked returns the ID of the LockKey that encrypts the keyring file, and false if the file is not
// encrypted.
func (k *Keyring) Locked() (KeyID, bool) {
	lock := k.keys.Load().lock
	return lock.ID(), !lock.IsZero()
}

// Relock rewrites the keyring file, encrypted with the given LockKey. With a zero LockKey, the file is
// written in plaintext. The same write adds a new active data key, because anyone who can read an old
// copy of the file knows the old data keys. The old data keys are kept in state Retiring.
//
// Relock does nothing if the keyring already uses the given LockKey, so the call can be repeated after
// a crash. After an error, the file may be in the old or the new form; use LockID to find out which.
func (k *Keyring) Relock(key LockKey) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.keys.Load().lock.ID() == key.ID() {
		return nil
	}
	if _, err := k.renew(key); err != nil {
		return fmt.Errorf("relock keyring: %w", err)
	}
	return nil
}

// DropRetiring removes all keys except the active one. Data encrypted with the removed keys becomes
// unreadable for good, so the caller must first re-encrypt everything with the active key.
func (k *Keyring) DropRetiring() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	set := k.keys.Load()
	if len(set.all) == 1 {
		return nil
	}
	if err := k.replace([]*dataKey{set.active}, set.lock); err != nil {
		return fmt.Errorf("drop old data keys: %w", err)
	}
	return nil
}
