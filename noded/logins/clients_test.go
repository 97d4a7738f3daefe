package logins

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/noded/system"
	"rolekey/tests/harness/suite"
)

// copyAsSSH copies a program to a file with the name ssh.
func copyAsSSH(t *testing.T, program string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ssh")
	if out, err := exec.Command("cp", program, path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}

// isConnecting reports whether a process counts. Other tests run ssh on this machine as well.
func isConnecting(t *testing.T, cmd *exec.Cmd, port uint16) bool {
	t.Helper()
	found, err := (&Sessions{proc: system.Proc}).Connecting(os.Getuid(), []uint16{port})
	if err != nil {
		t.Fatal(err)
	}
	for name := range found {
		if strings.HasPrefix(name, fmt.Sprintf("process %d of ", cmd.Process.Pid)) {
			return true
		}
	}
	return false
}

// startOnOwnNetwork moves the thread to a new network namespace and starts two programs there.
// The first has a connection to the port.
func startOnOwnNetwork(connected, waiting *exec.Cmd, port uint16) error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	if err := loopbackUp(); err != nil {
		return err
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		return err
	}
	defer l.Close()
	conn, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		return err
	}
	defer conn.Close()
	door, err := l.File() // the connection lasts as long as the listener
	client, cerr := conn.File()
	defer door.Close()
	defer client.Close()
	connected.ExtraFiles = []*os.File{door, client}
	return errors.Join(err, cerr, connected.Start(), waiting.Start())
}

func stopAtTheEnd(t *testing.T, cmd *exec.Cmd) {
	t.Cleanup(func() {
		if cmd.Process != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	})
}

// TestSSHOnAnotherNetwork: an ssh in another network namespace is under way only until it has
// connected there.
func TestSSHOnAnotherNetwork(t *testing.T) {
	suite.RequirePrivilege(t, suite.RootNamespaces)
	program := copyAsSSH(t, "/bin/sleep")
	connected, waiting := exec.Command(program, "600"), exec.Command(program, "600")
	stopAtTheEnd(t, connected)
	stopAtTheEnd(t, waiting)
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		started <- startOnOwnNetwork(connected, waiting, 2222)
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	if isConnecting(t, connected, 2222) {
		t.Error("one that has connected counts")
	}
	if !isConnecting(t, waiting, 2222) || !isConnecting(t, connected, 22) {
		t.Error("one that has no connection to the port does not count")
	}
}

// TestSSHInAContainer: an ssh with another root folder is not waited for.
func TestSSHInAContainer(t *testing.T) {
	cmd := exec.Command(copyAsSSH(t, "/usr/bin/perl"), "-e", `$| = 1; chroot $ARGV[0] or exit; print "\n"; sleep 600`, t.TempDir())
	out, err := cmd.StdoutPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	stopAtTheEnd(t, cmd)
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Skip("chroot needs root")
	}
	if isConnecting(t, cmd, 22) {
		t.Error("it counts")
	}
}
