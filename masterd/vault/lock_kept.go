package vault

import (
	"bytes"
	"errors"
	"path/filepath"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// maxKept is the size limit, in bytes, for reading a file of plaintext lock keys. Two keys need less.
const maxKept = 4 << 10

// keep writes keys in plaintext, one per line, to a file on a memory file system, so that masterd can
// unlock itself after a restart. If the file would be on a disk, keep writes nothing, and masterd is
// locked after a restart.
func (l *Lock) keep(ctx seal.Context, keys ...seal.LockKey) error {
	path := l.cfg.Paths.LockKey()
	if !l.cfg.InMemory(filepath.Dir(path)) {
		if !l.warnedNotKept {
			l.warnedNotKept = true
			l.cfg.Log.Warn("the lock key is not kept, because this directory is not in memory: somebody must unlock this node after each restart of masterd",
				zap.String("folder", filepath.Dir(path)))
		}
		return nil
	}

	text := formatKeys(ctx, keys)
	defer clear(text)
	if old, err := atomicfile.ReadPlain(path, maxKept); err == nil && bytes.Equal(old, text) {
		return nil
	}

	if err := l.cfg.Step("keep lock key"); err != nil {
		return err
	}
	return atomicfile.Write(path, text, atomicfile.Derived(0o600))
}

// formatKeys returns lock keys as text, one on each line.
func formatKeys(ctx seal.Context, keys []seal.LockKey) (text []byte) {
	for _, key := range keys {
		if !key.IsZero() {
			text = append(append(text, key.Text(ctx).Reveal()...), '\n')
		}
	}
	return text
}

// parseKeys parses text as one lock key per line. It skips invalid lines and the keys of other nodes.
func parseKeys(ctx seal.Context, text []byte) (keys []seal.LockKey) {
	for line := range bytes.Lines(text) {
		if key, err := seal.ParseLockKey(line, ctx); err == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// readKeys returns the plaintext lock keys in the file at path, or nil if the file cannot be read.
func readKeys(ctx seal.Context, path string) []seal.LockKey {
	text, err := atomicfile.ReadPlainStart(path, maxKept) // each line stands alone, and is verified
	if err != nil {
		return nil // not an error: either no lock key is needed, or the node must be unlocked another way
	}
	defer clear(text)
	return parseKeys(ctx, text)
}

// Forget removes the plaintext lock key from l, and deletes the file that keeps it across restarts of
// masterd.
func (l *Lock) Forget() error {
	l.key, l.next = seal.LockKey{}, seal.LockKey{}
	l.cfg.Enrollment.track(seal.Context{}, seal.KeyID{}, l.key)
	path := l.cfg.Paths.LockKey()
	return errors.Join(atomicfile.Remove(atomicfile.TempName(path)), atomicfile.Remove(path))
}

// inMemory reports whether dir is on a file system that is held in memory (tmpfs or ramfs).
func inMemory(dir string) bool {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return false
	}
	kind := uint32(fs.Type) // the field is signed on 32-bit machines
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}
