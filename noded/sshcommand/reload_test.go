package sshcommand

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshdtest"
)

// activated runs a sshd as systemd does for ssh.socket: it gets a socket that this
// process goes on holding.
func activated(t *testing.T, d *sshdtest.Server, l *net.TCPListener) *exec.Cmd {
	t.Helper()
	socket, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	cmd := d.Command("-D")
	cmd.Args = append([]string{"sh", "-c", `export LISTEN_FDS=1 LISTEN_PID=$$; exec "$@"`, "sh"}, cmd.Args...)
	if cmd.Path, err = exec.LookPath("sh"); err != nil {
		t.Fatal(err)
	}
	cmd.ExtraFiles = []*os.File{socket}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd
}

// greets waits for sshd's first line.
func greets(t *testing.T, l *net.TCPListener) {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 64)
	if n, err := c.Read(line); err != nil || !strings.HasPrefix(string(line[:n]), "SSH-2.0") {
		t.Fatalf("sshd says %q, %v", line[:n], err)
	}
}

// TestReloadOfAnActivatedSSHD: one that got its socket from its parent ends well
// when it is to follow a new configuration, and the next one serves the same
// socket.
func TestReloadOfAnActivatedSSHD(t *testing.T) {
	d := sshdtest.Start(t, "127.77.0.21", "")
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 77, 0, 22)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 2 {
		cmd := activated(t, d, l)
		greets(t, l)
		pidFile := filepath.Join(t.TempDir(), "pid")
		if err := os.WriteFile(pidFile, []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
			t.Fatal(err)
		}
		if lender, ok := lenderOf(cmd.Process.Pid); !ok || lender != os.Getpid() {
			t.Errorf("the socket is lent by %d, %v", lender, ok)
		}
		if err := Reload(pidFile, false); err != nil {
			t.Error(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("it ended badly: %v", err)
		}
	}
	if _, ok := lenderOf(os.Getpid()); ok {
		t.Error("this process, which opened its socket, is said to have borrowed it")
	}
}

// TestPostponedReloadIsPending: it can still break a login, so the node is not idle until Watch
// has passed the work on.
func TestPostponedReloadIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{})
		go func() {
			_ = c.Watch(t.Context(), func() {
				if len(c.ListPending()) == 0 {
					t.Error("nothing is pending before the work is passed on")
				}
			})
		}()
		c.terminations = slices.Repeat([]time.Time{time.Now()}, maxTerminations)
		if !c.postponeReload() {
			t.Fatal("the reload is not postponed")
		}
		task.Poke(c.wakeup)                              // as a trial does when it ends
		time.Sleep(terminationWindow - time.Millisecond) // why-sleep: virtual time, until just before the reload
		if len(c.ListPending()) == 0 {
			t.Error("nothing is pending while the reload waits")
		}
		time.Sleep(time.Second) // why-sleep: virtual time, until after it
		if work := c.ListPending(); len(work) > 0 {
			t.Errorf("pending afterwards: %v", work)
		}
	})
}

// TestReloadIsOver: when Reload returns, sshd listens again, and by its new configuration. It
// heeds the next Reload, too, even if it takes long from listening to its pid file.
func TestReloadIsOver(t *testing.T) {
	slack.Set(time.Minute)
	t.Cleanup(func() { slack.Set(0) })
	d := sshdtest.Start(t, "127.77.0.23", "", "own")
	config, pidFile := filepath.Join(d.Dir, "config"), filepath.Join(d.Dir, "pid")
	before, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}
	reload := func(says string) {
		if err := os.WriteFile(config, []byte(string(before)+"SetEnv SAYS="+says+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Reload(pidFile, false); err != nil {
			t.Fatal(err)
		}
	}
	check := func(want string) {
		if got := d.Login("127.77.0.24", "own").Runs("echo $SAYS; exec cat"); got != want {
			t.Errorf("sshd says %q, want %q", got, want)
		}
	}
	for _, want := range []string{"one", "two", "three"} {
		reload(want)
		check(want)
	}
	slowToListen(t, pidFile)
	reload("four")
	reload("five")
	check("five")
}

// slowToListen makes an sshd pause each time after it has begun to listen.
func slowToListen(t *testing.T, pidFile string) {
	t.Helper()
	pid, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("strace", "-p", strings.TrimSpace(string(pid)), "-e", "trace=listen", "-e", "inject=listen:delay_exit=100000")
	out, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Skip("SKIP: strace, which makes sshd slow, does not start:", err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	said := bufio.NewReader(out)
	if line, err := said.ReadString('\n'); !strings.Contains(line, "attached") {
		t.Skipf("SKIP: strace cannot make sshd slow: %s, %v", line, err)
	}
	go func() { _, _ = io.Copy(io.Discard, said) }()
}
