package logins

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// newCleaner returns Sessions for the port of l, or for port 22.
func newCleaner(t *testing.T, l net.Listener) *Sessions {
	port := uint16(22)
	if l != nil {
		port = l.Addr().(*net.TCPAddr).AddrPort().Port()
	}
	return New(Config{
		SSHD: func(context.Context) (SSHD, error) { return SSHD{Account: "alice", UID: os.Getuid(), Port: port}, nil },
		File: filepath.Join(t.TempDir(), "sweep.json"), Step: func(string) error { return nil }, Log: zap.NewNop(),
		Admits: func(context.Context) Access { return Access{} }, endRevokedLimit: patience,
	})
}

// TestG4SessionsEnd: the sessions of a revoked node end. Those of other nodes and
// accounts stay, and so does the sshd that listens.
func TestG4SessionsEnd(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	revoked, good := netip.MustParseAddr("127.66.0.1"), netip.MustParseAddr("127.66.0.2")
	ended := []*sshdtest.Pretender{
		sshdtest.Pretend(t, l, "sshd: alice@pts/0", revoked),
		sshdtest.Pretend(t, l, "sshd-session: alice [priv]", revoked),
	}
	spared := []*sshdtest.Pretender{
		sshdtest.Pretend(t, l, "sshd: alice@pts/1", good),
		sshdtest.Pretend(t, l, "sshd: bob@pts/2", revoked),
		sshdtest.Pretend(t, l, "sshd: alice [listener] 0 of 10", revoked),
		sshdtest.Pretend(t, l, "rsync: alice@pts/0", revoked),
	}
	s := newCleaner(t, l)
	s.add(revocation{From: []netip.Prefix{ended[0].From}})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, e := range ended {
		select {
		case <-e.Exited:
		case <-time.After(patience):
			t.Errorf("%q goes on", e.Title)
		}
	}
	for _, o := range spared {
		if !o.Alive() {
			t.Errorf("%q was ended", o.Title)
		}
	}
}

// TestG4SessionsInOtherNamespace: the sessions of an sshd in another network
// namespace of this machine end as well.
func TestG4SessionsInOtherNamespace(t *testing.T) {
	suite.RequirePrivilege(t, suite.RootNamespaces)
	revoked, good := netip.MustParseAddr("127.66.0.1"), netip.MustParseAddr("127.66.0.2")
	var l net.Listener
	var ended, spared *sshdtest.Pretender
	made := make(chan error)
	var within func()
	within = func() {
		runtime.LockOSThread() // and never unlocked: the thread ends here
		if unix.Gettid() == unix.Getpid() {
			// /proc shows the namespace of the first thread as that of this
			// process. So another thread does the work, and this one waits.
			go within()
			<-t.Context().Done()
			runtime.UnlockOSThread()
			return
		}
		defer close(made)
		if err := errors.Join(unix.Unshare(unix.CLONE_NEWNET), loopbackUp()); err != nil {
			made <- err
			return
		}
		var err error
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err == nil {
			ended, spared = sshdtest.Pretend(t, l, "sshd: alice@pts/0", revoked), sshdtest.Pretend(t, l, "sshd: alice@pts/1", good)
			l.Close()
		}
		made <- err
	}
	go within()
	if err := <-made; err != nil {
		t.Skip("SKIP: no network namespace here:", err)
	}
	s := newCleaner(t, l)
	s.add(revocation{From: []netip.Prefix{ended.From}})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ended.Exited:
	case <-time.After(patience):
		t.Error("the session goes on")
	}
	if !spared.Alive() {
		t.Error("another session was ended")
	}
}

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	r, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	r.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, r)
}

// TestServes knows the titles of sshd's processes, including those since 9.8.
func TestServes(t *testing.T) {
	for title, want := range map[string]bool{
		"sshd: root@pts/0": true, "sshd: root@notty": true, "sshd: root": true, "sshd: root [priv]": true, "sshd: root [net]": true,
		"sshd: root@pts/0,pts/1": true, "sshd-session: root@pts/0": true, "sshd-session: root [priv]": true, "sshd-auth: root [net]": true,
		"sshd-second: root@pts/0": true, "rootsshd: root [priv]": true,
		"sshd: bob@pts/0": false, "sshd: rooted@pts/0": false, "sshd-session: bob [priv]": false, "sshd: /usr/sbin/sshd -D [listener] 0 of 10-100 startups": false,
		"sshd: [accepted]": false, "sshd-session: unknown [priv]": false, "login: root": false, "/usr/sbin/sshd -D -o x: root": false, "bash": false, "": false,
	} {
		if got := (SSHD{Account: "root"}).servesAccount(system.Process{ProcessID: system.ProcessID{PID: os.Getpid()}, Title: title}, system.Proc); got != want {
			t.Errorf("%q: %v", title, got)
		}
	}
}

func TestSessionsOfOtherAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	other := sshdtest.Pretend(t, l, "sshd: alice@pts/0", netip.MustParseAddr("127.66.0.1"))
	s := newCleaner(t, l)
	s.cfg.Local = []netip.Addr{netip.MustParseAddr("127.0.0.9")}
	s.add(revocation{From: []netip.Prefix{other.From}})
	if n, err := s.cleanUp(t.Context()); n != 0 || err != nil {
		t.Errorf("found %d, %v", n, err)
	}
}

// TestSweepsEnd: the cleanup ends once two passes in a row, some time apart, have found nothing, but not
// while authorized_keys still accepts a revoked key.
func TestSweepsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessions(Config{})
		again := func() { time.Sleep(cleanupPause); s.recordCleanup(0) }
		twice := revocation{From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.1/32")}}
		if !s.add(twice) || s.add(twice) || len(s.pending.From) != 1 {
			t.Errorf("pending %v", s.pending)
		}
		s.RefusedFor(0)
		s.recordCleanup(0)
		if s.recordCleanup(0); s.isDone() {
			t.Error("two sweeps at once are enough")
		}
		s.recordCleanup(1)
		if again(); s.isDone() {
			t.Error("two sweeps that are not in a row are enough")
		}
		s.add(revocation{Keys: []string{"AAAA"}})
		for range 5 {
			again()
		}
		if s.isDone() {
			t.Error("the search ends while the key still opens")
		}
		s.RefusedFor(0)
		if again(); !s.isDone() {
			t.Errorf("after clean sweeps: %v", s.pending)
		}
	})
}

// TestSweepFile: the file stays until two cleanup passes in a row have found nothing.
func TestSweepFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newCleaner(t, nil)
		s.proc = system.ProcDir(t.TempDir())
		found := errors.New("crash")
		s.cfg.Step = func(string) error { return found }
		want := revocation{From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}, Keys: []string{"AAAA"}}
		s.add(want)
		if err := s.EndAllRevoked(t.Context()); !errors.Is(err, found) {
			t.Fatal(err)
		}
		next := newCleaner(t, nil)
		next.proc, next.cfg.File = s.proc, s.cfg.File
		next.load()
		if !next.pending.equal(want) {
			t.Fatalf("after a crash: %v", next.pending)
		}
		cleanups := 0
		next.cfg.Step = func(string) error {
			if cleanups++; !atomicfile.Exists(s.cfg.File) {
				t.Errorf("before sweep %d the file is gone", cleanups)
			}
			return nil
		}
		next.RefusedFor(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := next.Run(ctx); err != nil {
			t.Error(err)
		}
		if cleanups != 2 || atomicfile.Exists(s.cfg.File) {
			t.Errorf("after %d sweeps the file is there: %v", cleanups, atomicfile.Exists(s.cfg.File))
		}
	})
}

func TestSweepFileDamaged(t *testing.T) {
	s := newCleaner(t, nil)
	s.proc = system.ProcDir(t.TempDir())
	write(t, s.cfg.File, []byte("junk"))
	s.load()
	if s.cleanUpIfDue(t.Context()); atomicfile.Exists(s.cfg.File) {
		t.Error("a file that cannot be read is kept")
	}
}

// TestSweepFileOfBefore reads the file of an older release.
func TestSweepFileOfBefore(t *testing.T) {
	s := newCleaner(t, nil)
	write(t, s.cfg.File, []byte(`["192.0.2.1/32"]`))
	s.load()
	if want := (revocation{From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}); !s.pending.equal(want) {
		t.Errorf("pending %v", s.pending)
	}
}

// cleanerOf returns Sessions for a real sshd.
func cleanerOf(t *testing.T, d *sshdtest.Server) *Sessions {
	s := newCleaner(t, nil)
	s.cfg.Local = []netip.Addr{d.Addr.Addr()} // other tests run an sshd as well
	s.cfg.SSHD = func(context.Context) (SSHD, error) {
		return SSHD{Account: d.Account, UID: os.Getuid(), Port: d.Addr.Port()}, nil
	}
	return s
}

// TestSweepsFollowEarlierConnections: after a person's removal, cleanup passes are frequent only while
// sshd has a connection that began when it accepted the key, whatever the title says.
func TestSweepsFollowEarlierConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := newCleaner(t, l)
	s.add(revocation{Keys: []string{"AAAA"}, people: true})
	check := func(when string, proc system.ProcDir, refused, want time.Duration) {
		t.Helper()
		s.UseProcesses(proc)
		s.pending.refused, s.clean = refused, 0
		if got := s.cleanUpIfDue(t.Context()); got != want {
			t.Errorf("%s: the next sweep is in %s, want %s", when, got, want)
		}
	}
	none := system.ProcDir(t.TempDir())
	check("while sshd accepts the key", none, 0, personPause)
	check("without connections", none, system.SinceBoot()-time.Second, cleanupPause)
	sshdtest.Pretend(t, l, "sshd: [accepted]", netip.MustParseAddr("127.66.0.1"))
	waittest.Wait{Limit: patience}.UntilTrue(t, "the process has its title", func() bool {
		list, _ := system.Proc.List("")
		return slices.ContainsFunc(list, func(p system.Process) bool { return p.Title == "sshd: [accepted] 600" })
	})
	check("with an earlier connection", system.Proc, system.SinceBoot(), personPause)
	check("with a later connection", system.Proc, 1, cleanupPause)
}
