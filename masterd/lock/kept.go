package lock

import (
	"bytes"
	"errors"
	"path/filepath"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// maxKept is more than two lock keys need as text.
const maxKept = 4 << 10

// keep writes open lock keys to the file in memory, one on each line. If the file would be on
// a disk, it writes nothing, and masterd is locked after a restart.
func (l *Lock) keep(ctx seal.Context, keys ...seal.LockKey) error {
	path := l.cfg.Paths.LockKey()
	if !l.cfg.InMemory(filepath.Dir(path)) {
		if !l.told {
			l.told = true
			l.cfg.Log.Warn("the lock key is not kept, because this folder is not in memory: somebody must unlock this node after each restart of masterd",
				zap.String("folder", filepath.Dir(path)))
		}
		return nil
	}
	var text []byte
	for _, key := range keys {
		if !key.IsZero() {
			text = append(append(text, key.Text(ctx).Reveal()...), '\n')
		}
	}
	defer clear(text)
	if old, err := atomicfile.ReadPlain(path, maxKept); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := l.cfg.Step("keep lock key"); err != nil {
		return err
	}
	return atomicfile.Write(path, text, atomicfile.Derived(0o600))
}

// kept returns the lock keys that this machine has in memory. A key that is not for this node
// is left out.
func (l *Lock) kept(ctx seal.Context) (keys []seal.LockKey) {
	for _, path := range []string{l.cfg.Credential, l.cfg.Paths.LockKey()} {
		if path == "" {
			continue
		}
		text, err := atomicfile.ReadPlain(path, maxKept)
		if err != nil {
			continue // there is none, or somebody must unlock this node
		}
		for line := range bytes.Lines(text) {
			if key, err := seal.ParseLockKey(line, ctx); err == nil {
				keys = append(keys, key)
			}
		}
		clear(text)
	}
	return keys
}

// Forget removes the open lock key.
func (l *Lock) Forget() error {
	l.key, l.next = seal.LockKey{}, seal.LockKey{}
	path := l.cfg.Paths.LockKey()
	return errors.Join(atomicfile.Remove(atomicfile.TempName(path)), atomicfile.Remove(path))
}

// inMemory reports whether a folder is on a file system that has no disk.
func inMemory(dir string) bool {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return false
	}
	kind := uint32(fs.Type) // the field is signed on 32-bit machines
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}
