package logins

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/tests/harness/waittest"
)

var (
	candidateAt = netip.MustParseAddr("127.66.0.1")
	strangerAt  = netip.MustParseAddr("127.66.0.9")
	candidates  = []netip.Prefix{netip.PrefixFrom(candidateAt, 32)}
)

// tcp connects from an address and sends nothing.
func tcp(t *testing.T, from netip.Addr, to string) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	conn, err := d.DialContext(t.Context(), "tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// wants waits until the expected number of logins is undecided.
func (s *Sessions) wants(t *testing.T, what string, want int) {
	t.Helper()
	waittest.Wait{Limit: patience, Every: time.Millisecond}.Until(t, what, func() error {
		found, err := s.Undecided(t.Context(), candidates)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) != want {
			return fmt.Errorf("%d logins are not decided, want %d: %v", len(found), want, found)
		}
		return nil
	})
}

// TestUndecidedLogins: a login to a real sshd is undecided from its first packet
// until sshd has decided, and not later, whatever the connection is used for.
func TestUndecidedLogins(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "key")
	s := cleanerOf(t, d)
	s.wants(t, "nobody is there", 0)
	tcp(t, strangerAt, d.Addr.String())
	s.wants(t, "somebody from elsewhere", 0)
	silent := tcp(t, candidateAt, d.Addr.String())
	s.wants(t, "nothing is said", 1)
	ask := make(chan struct{})
	logged := make(chan *sshdtest.Client, 1)
	go func() {
		c, err := d.Connect(candidateAt.String(), ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
			<-ask
			return []ssh.Signer{d.Keys["key"]}, nil
		}))
		if err != nil {
			t.Error(err)
		}
		logged <- c
	}()
	s.wants(t, "a key is to be shown", 2)
	silent.Close()
	s.wants(t, "one has hung up", 1)
	begun, err := s.Undecided(t.Context(), candidates)
	if err != nil || len(begun) != 1 {
		t.Fatal(begun, err)
	}
	close(ask)
	c := <-logged
	if c == nil {
		return
	}
	s.wants(t, "it is let in, and does nothing", 0)
	c.Forwards()
	s.wants(t, "it forwards", 0)
	c.Runs("echo; exec cat")
	s.wants(t, "it has a session", 0)
	if _, err := d.Connect(candidateAt.String(), ssh.PublicKeys(sshdtest.NewKey(t))); err == nil {
		t.Error("a key that nobody has is let in")
	}
	s.wants(t, "one is refused", 0)
	if !c.Alive() {
		t.Error("the session has ended")
	}
}

// TestUndecidedAtTheDoor: a connection that sshd has not accepted yet is undecided,
// and so is one that an unknown process serves.
func TestUndecidedAtTheDoor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := newCleaner(t, l)
	s.cfg.Local = []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	tcp(t, candidateAt, l.Addr().String())
	s.wants(t, "it is not accepted", 1)
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s.wants(t, "it is served by no sshd", 1)
	s.cfg.Local = []netip.Addr{netip.MustParseAddr("127.66.0.77")}
	s.wants(t, "it is to another node of this machine", 0)
}

// TestUndecidedElsewhere: a login to another sshd of this machine, on another port
// or network, is undecided as well.
func TestUndecidedElsewhere(t *testing.T) {
	s := newCleaner(t, nil)
	found := func(cmd *exec.Cmd) bool {
		t.Helper()
		list, err := s.proc.List("")
		if err != nil {
			t.Fatal(err)
		}
		all, err := s.Undecided(t.Context(), candidates)
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(list, func(p system.Process) bool { return p.PID == cmd.Process.Pid })
		return all[list[i].Name()]
	}
	mock := sshdtest.CopyAsSSHD(t, "/bin/cat")
	titled := func(program, title string) *exec.Cmd {
		cmd := &exec.Cmd{Path: program, Args: []string{title}}
		in, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { in.Close(); _ = cmd.Wait() })
		return cmd
	}
	before, after := titled(mock, "sshd: alice [net]"), titled(mock, "sshd: alice@pts/0")
	if found(titled("/bin/cat", "sshd: alice [net]")) {
		t.Error("a title alone makes a login")
	}
	if !found(before) || found(after) {
		t.Errorf("before the login %v, after it %v", found(before), found(after))
	}
	s.cfg.Local = []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	if found(before) {
		t.Error("of another node on this machine it counts, too")
	}
}

// TestSSHConnects: an ssh process is under way until it has connected to an sshd.
// Those of other accounts, and other programs, are never.
func TestSSHConnects(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).AddrPort().Port()
	s, me := newCleaner(t, l), os.Getuid()
	// Other tests run ssh on this machine as well.
	counts := func(uid int, cmd *exec.Cmd) bool {
		found, err := s.Connecting(uid, []uint16{port})
		if err != nil {
			t.Fatal(err)
		}
		for id := range found {
			if strings.HasPrefix(id, fmt.Sprintf("process %d of ", cmd.Process.Pid)) {
				return true
			}
		}
		return false
	}
	program := filepath.Join(t.TempDir(), "ssh")
	text, err := os.ReadFile("/bin/sleep")
	if err == nil {
		err = os.WriteFile(program, text, 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	run := func(program string, files ...*os.File) *exec.Cmd {
		cmd := &exec.Cmd{Path: program, Args: []string{"ssh", "600"}, ExtraFiles: files}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		return cmd
	}
	other := run("/bin/sleep")
	f, err := tcp(t, candidateAt, l.Addr().String()).(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	connected, waits := run(program, f), run(program)
	if counts(me, other) || counts(me, connected) {
		t.Error("one counts that has connected, or is no ssh")
	}
	if !counts(me, waits) {
		t.Error("one that is about to connect does not count")
	}
	if counts(me+1, waits) {
		t.Error("it counts for another account")
	}
	_ = waits.Process.Kill()
	_ = waits.Wait()
	if counts(me, waits) {
		t.Error("it counts when it has ended")
	}
}
