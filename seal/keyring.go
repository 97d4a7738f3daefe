package seal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"rolekey/internal/atomicfile"
)

// Keyring holds the data keys of one node. It may be used concurrently.
type Keyring struct {
	path string
	ctx  Context
	keys atomic.Pointer[keySet]
	mu   sync.Mutex    // held while the file is replaced
	fs   atomicfile.FS // nil, except in tests
}

// Create makes a keyring with one new key, and returns once it is on disk. It fails
// if anything exists at path.
func Create(path string, ctx Context) (*Keyring, error) {
	unlock, err := lockFolder(path)
	if err != nil {
		return nil, fmt.Errorf("create keyring: %w", err)
	}
	defer unlock()
	k, err := create(path, ctx)
	if err != nil {
		return nil, fmt.Errorf("create keyring %s: %w", path, err)
	}
	return k, nil
}

func create(path string, ctx Context) (*Keyring, error) {
	if err := ctx.check(); err != nil {
		return nil, err
	}
	// The folder is locked, so no other process creates the file between this check
	// and the rename.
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

// Open reads the keyring at path, which must have been created for ctx. If the file
// is missing, Open returns ErrKeyringMissing and creates nothing. If it is locked, Open
// returns ErrLocked.
func Open(path string, ctx Context) (*Keyring, error) { return OpenLocked(path, ctx, LockKey{}) }

// OpenLocked is Open for a keyring that is locked with the key. With another key it
// returns ErrWrongLockKey. A keyring that is not locked opens, too, and stays as it is.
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

	// An interrupted write left keys under the temporary name. They may be in clear, even
	// if the keyring is locked.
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

// readKeyring reads what a keyring file says without a lock key.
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

// Ensure opens the keyring at path, or creates it if there is none and nothing has
// been sealed yet. The caller names all files and folders that hold sealed data. If
// one of the files exists, or one of the folders is not empty, a missing keyring is
// ErrKeyringMissing: a new one could not open that data.
func Ensure(path string, ctx Context, sealed ...string) (*Keyring, error) {
	unlock, err := lockFolder(path)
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

// Rotate makes a new active key. It is on disk before it seals anything, and before
// Rotate returns. The old key becomes a retiring one. A locked keyring stays locked.
func (k *Keyring) Rotate() (KeyID, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	id, err := k.renew(k.keys.Load().lock)
	if err != nil {
		return KeyID{}, fmt.Errorf("rotate data key: %w", err)
	}
	return id, nil
}

// renew writes a new active key and the old ones, locked with the key.
func (k *Keyring) renew(lock LockKey) (KeyID, error) {
	key, err := randomKey()
	if err != nil {
		return KeyID{}, err
	}
	keys := []*dataKey{key}
	for _, old := range k.keys.Load().all {
		keys = append(keys, old.in(Retiring))
	}
	return key.ID, k.replace(keys, lock)
}

// Keys describes the keys, the active one first.
func (k *Keyring) Keys() []KeyInfo {
	var infos []KeyInfo
	for _, key := range k.keys.Load().all {
		infos = append(infos, key.KeyInfo)
	}
	return infos
}

// Context returns whose data the keyring seals.
func (k *Keyring) Context() Context { return k.ctx }

// Format implements fmt.Formatter for every verb.
func (k *Keyring) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "keyring %s [redacted]", k.path)
}

// replace writes the keys to the file, then to memory. In this order no key seals
// anything that is not on disk.
func (k *Keyring) replace(keys []*dataKey, lock LockKey) error {
	set, err := newKeySet(keys, lock)
	if err != nil {
		return err
	}
	var nonce [nonceSize]byte
	_, _ = rand.Read(nonce[:]) // never fails since Go 1.24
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
	_, _ = rand.Read(secret) // never fails since Go 1.24
	return newDataKey(secret, Active)
}

// refuseOrphans returns an error if there is sealed data whose keyring is missing.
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

// holdsData reports whether path is a file, or a folder with something in it.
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

// lockFolder locks the folder of path, so that no other process creates a keyring
// in it at the same time.
func lockFolder(path string) (unlock func(), err error) {
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock directory %s: %w", d.Name(), err), d.Close())
	}
	return func() { _ = d.Close() }, nil // closing unlocks
}

// readPrivate reads a whole file of at most limit bytes. It refuses a file that
// others than its owner may read.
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
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		return nil, fmt.Errorf("more than %d bytes: %w", limit, ErrTooLarge)
	}
	return b, err
}
