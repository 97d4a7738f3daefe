package masterd

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/internal/paths"
)

func TestUnwritableLogIsFound(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := errors.Join(os.MkdirAll(at.MasterdDir(), 0o700), os.WriteFile(at.RaftDB(), nil, 0o400)); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(at.RaftDB())
	if err != nil {
		t.Fatal(err)
	}

	// Root obeys file modes only without its capabilities. The thread stays locked, so it ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}

	m := &candidate{d: &Daemon{cfg: Config{Paths: at}}}
	m.logFile = info
	if err := m.compareLog(); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want a denied permission", err)
	}
}
