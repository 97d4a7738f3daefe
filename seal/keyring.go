package seal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"rolekey/internal/atomicfile"
	"rolekey/internal/bounded"
)

// Keyring holds the keys with which one node encrypts its data on disk. It is safe for concurrent use.
type Keyring struct {
	path string
	ctx  Context
	keys atomic.Pointer[keySet]
	mu   sync.Mutex    // serializes updates of the keyring file
	fs   atomicfile.FS // file system override for tests; nil otherwise
}

func create(path string, ctx Context) (*Keyring, error) {
	if err := ctx.check(); err != nil {
		return nil, err
	}

	// The caller holds a lock on the directory, so no other process creates the keyring between this
	// check and the write below.
	if _, err := os.Lstat(path); err == nil {
		return nil, fs.ErrExist
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	key, err := randomKey()
	if err != nil {
		return nil, err
	}

	k := &Keyring{path: path, ctx: ctx}
	if err := k.replace([]*dataKey{key}, LockKey{}); err != nil {
		return nil, err
	}
	return k, nil
}

// OpenLocked reads the keyring at path, which must have been created for ctx. If the file is missing, it
// returns ErrKeyringMissing and creates nothing. If the file is encrypted and key is zero, it returns
// ErrLocked.
//
// Otherwise OpenLocked decrypts a locked keyring with key. It returns ErrWrongLockKey if the
// keyring was locked with a different key. If the keyring is not locked, key is ignored and the keyring
// stays unlocked.
func OpenLocked(path string, ctx Context, key LockKey) (*Keyring, error) {
	k, err := open(path, ctx, key)
	if err != nil {
		return nil, fmt.Errorf("open keyring %s: %w", path, err)
	}
	return k, nil
}

func open(path string, ctx Context, key LockKey) (*Keyring, error) {
	if err := ctx.check(); err != nil {
		return nil, err
	}

	text, err := readKeyring(path)
	if err != nil {
		return nil, err
	}
	if text.ctx != ctx {
		return nil, fmt.Errorf("%w (made for cluster %s, node %s, incarnation %d)",
			ErrKeyringForeign, text.ctx.Cluster, text.ctx.Node, text.ctx.Incarnation)
	}

	// Remove the temporary file that an interrupted write may have left. It can hold keys in plaintext
	// even if the keyring itself is encrypted.
	if err := atomicfile.Remove(atomicfile.TempName(path)); err != nil {
		return nil, err
	}

	keys, err := text.open(key)
	if err != nil {
		return nil, err
	}

	k := &Keyring{path: path, ctx: ctx}
	k.keys.Store(keys)
	return k, nil
}

// readKeyring reads the keyring file at path and parses its header, without decrypting the keys.
func readKeyring(path string) (keyringText, error) {
	text, err := readPrivate(path, maxKeyringFile)
	if errors.Is(err, fs.ErrNotExist) {
		return keyringText{}, ErrKeyringMissing
	}
	if errors.Is(err, ErrTooLarge) {
		return keyringText{}, fmt.Errorf("%w: %w", ErrKeyringDamaged, err)
	}
	if err != nil {
		return keyringText{}, err
	}
	return splitKeyring(text)
}

// Ensure opens the keyring at path, or creates the keyring if it is missing. The parameter sealed
// must list all files and directories that hold encrypted data.
//
// A new keyring could not decrypt existing data. So if one of these files exists, or one of these
// directories has entries, Ensure returns ErrKeyringMissing instead of creating a keyring.
func Ensure(path string, ctx Context, sealed ...string) (*Keyring, error) {
	unlock, err := lockDir(path)
	if err != nil {
		return nil, fmt.Errorf("ensure keyring: %w", err)
	}
	defer unlock()

	k, err := open(path, ctx, LockKey{})
	if errors.Is(err, ErrKeyringMissing) {
		if err = refuseOrphans(sealed); err == nil {
			k, err = create(path, ctx)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("ensure keyring %s: %w", path, err)
	}
	return k, nil
}

// Rotate generates a new active key and returns its ID. The key is written to disk before it is used
// and before Rotate returns. The previous key is kept for decryption, in state Retiring. A locked
// keyring stays locked.
func (k *Keyring) Rotate() (KeyID, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	id, err := k.renew(k.keys.Load().lock)
	if err != nil {
		return KeyID{}, fmt.Errorf("rotate data key: %w", err)
	}
	return id, nil
}

// renew adds a new active key, marks all existing keys as Retiring, and returns the new key's ID. It
// rewrites the keyring file, encrypted with the given LockKey. With a zero LockKey, the file is written
// in plaintext.
func (k *Keyring) renew(lock LockKey) (KeyID, error) {
	key, err := randomKey()
	if err != nil {
		return KeyID{}, err
	}
	keys := []*dataKey{key}
	for _, old := range k.keys.Load().all {
		keys = append(keys, old.withState(Retiring))
	}
	return key.ID, k.replace(keys, lock)
}

// Keys returns the ID and state of each data key, beginning with the active key.
func (k *Keyring) Keys() []KeyInfo {
	var infos []KeyInfo
	for _, key := range k.keys.Load().all {
		infos = append(infos, key.KeyInfo)
	}
	return infos
}

// Context returns the cluster, node and incarnation that the keyring belongs to.
func (k *Keyring) Context() Context { return k.ctx }

// Format implements fmt.Formatter. For every verb it prints the keyring's path, but no keys.
func (k *Keyring) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "keyring %s [redacted]", k.path)
}

// replace sets the keyring's contents to the given keys. It writes the file before it updates memory,
// so that every key is on disk before it encrypts anything.
func (k *Keyring) replace(keys []*dataKey, lock LockKey) error {
	set, err := newKeySet(keys, lock)
	if err != nil {
		return err
	}

	var nonce [nonceSize]byte
	_, _ = rand.Read(nonce[:]) // never fails
	opts := atomicfile.Durable(0o600)
	opts.FS = k.fs
	if err := atomicfile.Write(k.path, encodeKeyring(k.ctx, set, nonce), opts); err != nil {
		return err
	}

	k.keys.Store(set)
	return nil
}

func randomKey() (*dataKey, error) {
	secret := make([]byte, keySize)
	_, _ = rand.Read(secret) // never fails
	return newDataKey(secret, Active)
}

// refuseOrphans returns ErrKeyringMissing if any of the given paths holds data. It is called before a
// missing keyring is created, because a new keyring could not decrypt existing data.
func refuseOrphans(sealed []string) error {
	for _, path := range sealed {
		there, err := holdsData(path)
		if err != nil {
			return err
		}
		if there {
			return fmt.Errorf("%w, but %s was encrypted with it: restore the keyring, or, "+
				"unless this machine is a copy of a node that runs, admit this node again (gnt-node add --readd NAME)",
				ErrKeyringMissing, path)
		}
	}
	return nil
}

// holdsData reports whether path is a file or a non-empty directory.
func holdsData(path string) (bool, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || !info.IsDir() {
		return err == nil, err
	}
	entries, err := os.ReadDir(path)
	return len(entries) > 0, err
}

// lockDir takes an exclusive flock on the directory that contains path, so that no other process
// creates a keyring there at the same time.
func lockDir(path string) (unlock func(), err error) {
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock directory %s: %w", d.Name(), err), d.Close())
	}
	return func() { _ = d.Close() }, nil // closing the directory releases the flock
}

// readPrivate reads a regular file of at most limit bytes. It refuses a file whose mode gives any
// access to users other than its owner.
func readPrivate(path string, limit int64) (_ []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	if m := info.Mode().Perm(); m&0o077 != 0 {
		return nil, fmt.Errorf("other users may access this file (mode %04o): find out who has read it, then run chmod 0600", m)
	}

	b, err := bounded.ReadAll(f, path, limit)
	if errors.As(err, new(*bounded.TooLargeError)) {
		return nil, fmt.Errorf("more than %d bytes: %w", limit, ErrTooLarge)
	}
	return b, err
}
