package seal

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"rolekey/internal/atomicfile"
)

// failingFS fails at one file operation: the disk is full, or the power fails, and every
// later operation fails too.
type failingFS struct {
	atomicfile.OS
	left  int // operations until the failure
	crash bool
}

func (s *failingFS) do(op func() error) error {
	s.left--
	if s.left == 0 || s.left < 0 && s.crash {
		return syscall.ENOSPC
	}
	return op()
}

func (s *failingFS) OpenFile(name string, flag int, perm os.FileMode) (f atomicfile.File, err error) {
	err = s.do(func() (err error) { f, err = s.OS.OpenFile(name, flag, perm); return err })
	return failingFile{f, s}, err
}

func (s *failingFS) Rename(from, to string) error {
	return s.do(func() error { return s.OS.Rename(from, to) })
}

func (s *failingFS) Remove(name string) error {
	return s.do(func() error { return s.OS.Remove(name) })
}

type failingFile struct {
	atomicfile.File
	s *failingFS
}

func (f failingFile) Write(p []byte) (n int, err error) {
	err = f.s.do(func() (err error) { n, err = f.File.Write(p); return err })
	if err != nil {
		n, _ = f.File.Write(p[:len(p)/2])
	}
	return n, err
}

func (f failingFile) Chmod(mode os.FileMode) error {
	return f.s.do(func() error { return f.File.Chmod(mode) })
}

func (f failingFile) Sync() error { return f.s.do(f.File.Sync) }

// TestG7RelockFails makes every file operation fail in turn. The keyring opens with the
// key that LockID names, and opens everything that was sealed, also what the running
// process sealed after the failure.
func TestG7RelockFails(t *testing.T) {
	first, second := lockOf(1), lockOf(2)
	locks := map[KeyID]LockKey{{}: {}, first.ID(): first, second.ID(): second}
	for name, change := range map[string]func(k *Keyring) error{
		"lock":   func(k *Keyring) error { return k.Relock(second) },
		"unlock": func(k *Keyring) error { return k.Relock(LockKey{}) },
		"rotate": func(k *Keyring) error { _, err := k.Rotate(); return err },
		"drop":   func(k *Keyring) error { return k.DropRetiring() },
	} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, crash %v", name, crash), func(t *testing.T) {
				at := 0
				for err := error(syscall.ENOSPC); err != nil; {
					at++
					err = relockFailsAt(t, at, crash, locks, change)
				}
				if at < 6 {
					t.Fatalf("only %d operations failed", at-1)
				}
			})
		}
	}
}

func relockFailsAt(t *testing.T, at int, crash bool, locks map[KeyID]LockKey, change func(k *Keyring) error) error {
	t.Helper()
	k, path := newRing(t)
	if err := k.Relock(lockOf(1)); err != nil {
		t.Fatal(err)
	}
	records := [][]byte{k.Seal("p", 1, []byte("x"))}
	k.fs = &failingFS{left: at, crash: crash}
	err := change(k)
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("operation %d: got %v", at, err)
	}
	records = append(records, k.Seal("p", 1, []byte("x")))
	if err == nil {
		return nil
	}
	id, _, idErr := LockID(path)
	if idErr != nil {
		t.Fatalf("operation %d: %v", at, idErr)
	}
	again := checkLocked(t, path, locks[id], records...)
	if !atomicfile.Missing(atomicfile.TempName(path)) {
		t.Errorf("operation %d: keys lie on under the temporary name", at)
	}
	// The change can be repeated, here and after a restart.
	k.fs = nil
	if err := change(k); err != nil {
		t.Errorf("operation %d, repeated: %v", at, err)
	}
	if err := change(again); err != nil {
		t.Errorf("operation %d, repeated after a restart: %v", at, err)
	}
	return err
}
