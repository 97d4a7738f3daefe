package noded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/sys/unix"

	"rolekey/internal/paths"
)

// TestAgentSocket: a running noded serves it.
func TestAgentSocket(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.masterd.start()
	h.up()
	c, err := paths.DialUnix(context.Background(), h.cfg.Paths.SSHAgentSock())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if list, err := agent.NewClient(c).List(); err != nil || len(list) != 0 {
		t.Errorf("%d keys: %v", len(list), err)
	}
}

// connectAs connects as another user does. The thread that takes on the user ends
// with the goroutine.
func connectAs(uid int, path string) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- func() error {
			if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, ^uintptr(0), uintptr(uid), ^uintptr(0)); errno != 0 {
				return errno
			}
			fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			if err := unix.Connect(fd, &unix.SockaddrUnix{Name: path}); err != nil {
				return err
			}
			// The agent is asked for its keys.
			if _, err := unix.Write(fd, []byte{0, 0, 0, 1, 11}); err != nil {
				return err
			}
			n, err := unix.Read(fd, make([]byte, 64))
			if err == nil && n == 0 {
				err = io.EOF
			}
			return err
		}()
	}()
	return <-done
}

// TestAgentRefusesOtherUsers: by the mode of the socket, and where that was
// changed, by what the kernel tells of the peer.
func TestAgentRefusesOtherUsers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: needs root to be another user")
	}
	h := newHost(t)
	h.masterd.start()
	h.up()
	path := h.cfg.Paths.SSHAgentSock()
	// The other user reaches the socket through an open folder, so the folders above keep their modes.
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	short := fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path))
	if err := connectAs(0, short); err != nil {
		t.Fatalf("root: %v", err)
	}
	if err := dir.Chmod(0o755); err != nil {
		t.Fatal(err)
	}
	if err := connectAs(65534, short); !errors.Is(err, unix.EACCES) {
		t.Errorf("by the mode: %v", err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	if err := connectAs(65534, short); !errors.Is(err, io.EOF) && !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, unix.EPIPE) {
		t.Errorf("by its user: %v", err)
	}
}
