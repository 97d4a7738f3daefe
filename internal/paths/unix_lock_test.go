package paths

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestCloseReleasesTheLock: a child that is being started has a copy of the lock until it has
// executed its program. That copy does not keep the next listener from the path.
func TestCloseReleasesTheLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "socket")
	first, err := ListenUnix(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := unix.FcntlInt(first.(*unixListener).lock.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	next, err := ListenUnix(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if err := next.Close(); err != nil {
		t.Error(err)
	}
}
