package noded

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/noded/logins"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/noded/sshfiles"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// eventually looks at files until something is so.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	waittest.Wait{Limit: patience, Every: 20 * time.Millisecond}.UntilTrue(t, what, ok) // events may be answered late
}

func (h *host) hasBlock(path string) bool {
	return strings.Contains(h.read(path), "# END ROLEKEY "+h.member().id.Cluster.String())
}

// TestG8ManagerRewrites: what a configuration manager does to the files is put
// right within a few seconds, its own lines stay, and it is written down.
func TestG8ManagerRewrites(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	_, h := founded(t)
	keys, known, dropIn := h.cfg.SSH.AuthorizedKeys, h.cfg.SSH.KnownHosts, h.cfg.Paths.SSHDropIn()
	eventually(t, "the files", func() bool { return h.hasBlock(keys) && h.hasBlock(known) && exists(dropIn) })
	const foreign = "# the manager's\n"
	for what, change := range map[string]func() error{
		"rewritten in place": func() error {
			return errors.Join(os.WriteFile(keys, []byte(foreign), 0o600), os.WriteFile(known, []byte(foreign), 0o600), os.WriteFile(dropIn, nil, 0o600))
		},
		"replaced": func() error {
			return errors.Join(os.WriteFile(keys+".new", []byte(foreign), 0o600), os.Rename(keys+".new", keys), os.Remove(known), os.Remove(dropIn))
		},
		"another directory": func() error {
			dir := filepath.Dir(keys)
			return errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700), os.WriteFile(keys, []byte(foreign), 0o600), os.RemoveAll(dir+".old"))
		},
		"no directory": func() error { return os.RemoveAll(filepath.Dir(keys)) },
	} {
		h.editFiles(func() {
			if err := change(); err != nil {
				t.Fatal(err)
			}
		})
		eventually(t, what, func() bool {
			return h.hasBlock(keys) && h.hasBlock(known) && strings.Contains(h.read(dropIn), "Match localuser")
		})
		if what != "no directory" && !strings.Contains(h.read(keys), foreign) {
			t.Errorf("%s: the manager's line is gone:\n%s", what, h.read(keys))
		}
	}
	var s rpc.NodeState
	h.member().ssh.State(t.Context(), h.member().keeper.View(), &s)
	if !strings.Contains(strings.Join(s.BlockProblems, "\n"), "another program keeps rewriting it") {
		t.Errorf("problems %q", s.BlockProblems)
	}
	h.stop()
	text := h.read(h.cfg.Paths.NodedAudit())
	for _, path := range []string{keys, known, dropIn} {
		n := 0
		for l := range strings.Lines(text) {
			if strings.Contains(l, string(audit.KeysRepaired)) && strings.Contains(l, path+`"`) {
				n++
			}
		}
		if n != 1 { // the others wait for their minute
			t.Errorf("%s: %d lines in the audit log:\n%s", path, n, text)
		}
	}
}

// newSSHFiles returns the SSH files of a node with this clock. Root's keys are in .ssh/a.
func newSSHFiles(t *testing.T, at paths.Layout, clock func() time.Time) *sshfiles.Files {
	t.Helper()
	in := func(name string) string { return filepath.Join(at.Root, name) }
	for _, dir := range []string{at.RootHome(), at.NodeDir(), in("etc/ssh")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"host.pub": string(ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey())), "conf": "authorizedkeysfile .ssh/a\nstrictmodes yes\n",
	} {
		if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sshdtest.Program(t, in("sshd"), "OpenSSH_9.2p1", in("conf"))
	server := sshd.New(sshd.Config{Paths: at, Overrides: sshd.Overrides{SSHD: in("sshd"), SSHDConfig: in("conf"), HostKeys: []string{in("host.pub")}}, Log: zap.NewNop()})
	return sshfiles.New(sshfiles.Config{
		Cluster: ct.Cluster, Node: ct.NodeID(1), SSHD: server, Paths: at, Log: zap.NewNop(), Now: clock,
		Command:    sshcommand.New(sshcommand.Config{SSHD: server, Paths: at, Now: time.Now, Log: zap.NewNop()}),
		Identities: func(cluster.NodeID, []cluster.SSHKey) ([]string, string, error) { return nil, "", nil },
	})
}

// TestG4EndsWhileItWrites: a person's time ends after the upkeep has looked who lost access,
// and before it writes the file without that person. The sessions end all the same.
func TestG4EndsWhileItWrites(t *testing.T) {
	now := candmap.Stamp(time.Now())
	bob := ct.Person("bob", 1)
	bob.Until = now.Add(time.Second)
	late := false // bob's time ends after the first look at the clock
	clock := func() time.Time {
		if late {
			return bob.Until
		}
		late = true
		return now
	}
	m := ct.Map(1)
	ct.SetPeople(m, bob)
	view := &candmap.View{Map: ct.Verified(m, 1), Roster: ct.Roster(1)}
	cleanups := 0
	sessions := logins.New(logins.Config{
		SSHD: func(context.Context) (logins.SSHD, error) { return logins.SSHD{Account: "nobody here"}, nil },
		File: filepath.Join(t.TempDir(), "sweep"), Step: func(string) error { cleanups++; return nil }, Log: zap.NewNop(),
	})
	u := sshfiles.NewReconciler(sshfiles.ReconcilerConfig{
		Files:    newSSHFiles(t, paths.Layout{Root: t.TempDir()}, clock),
		Sessions: sessions,
		View:     func() *candmap.View { return view }, Trust: func() sshfiles.Trust { return sshfiles.Trust{Fresh: true, Last: now} },
		Unwatched: true, Log: zap.NewNop(),
	})
	if err := u.Authorize(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := sessions.EndAllRevoked(t.Context()); err != nil || cleanups == 0 {
		t.Errorf("nobody looks for bob's sessions: %v", err)
	}
}

// TestKeysFollowCorrectedClock: after the clock is set, in either direction, the next news corrects
// the expiry time of the keys, although the map is the same and was never seen stale.
func TestKeysFollowCorrectedClock(t *testing.T) {
	var now atomic.Pointer[time.Time]
	now.Store(new(candmap.Stamp(time.Now())))
	clock := func() time.Time { return *now.Load() }
	m := ct.Map(1)
	ct.SetPeople(m, ct.Person("bob", 1))
	view := &candmap.View{Map: ct.Verified(m, 1), Roster: ct.Roster(1)}
	at, news := paths.Layout{Root: t.TempDir()}, new(task.Bell)
	u := sshfiles.NewReconciler(sshfiles.ReconcilerConfig{
		Files: newSSHFiles(t, at, clock), News: news, Now: clock, Unwatched: true, Log: zap.NewNop(),
		Sessions: logins.New(logins.Config{File: filepath.Join(t.TempDir(), "sweep"), Log: zap.NewNop()}),
		View:     func() *candmap.View { return view },
		Trust:    func() sshfiles.Trust { return sshfiles.Trust{Fresh: true, Last: clock()} },
		Until:    func() time.Time { return time.Time{} },
	})
	var running sync.WaitGroup
	running.Go(func() { _ = u.Run(t.Context()) }) // it ends with the test
	t.Cleanup(running.Wait)
	for _, step := range []time.Duration{0, 2 * m.PeopleLease(), -m.PeopleLease()} {
		now.Store(new(clock().Add(step)))
		news.Ring()
		eventually(t, "the news is handled", func() bool { return len(u.ListPending()) == 0 })
		text, err := os.ReadFile(filepath.Join(at.RootHome(), ".ssh/a"))
		want := clock().Add(m.PeopleLease()).UTC().Format(`expiry-time="20060102150405Z"`)
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("after a step of %v: no key has %s (error: %v):\n%s", step, want, err, text)
		}
	}
}

// TestG4OlderViewWithdrawsNoRevocation: after a crash, the key is gone from the file, the stored map
// allows it, and the newer map arrives while the first write uses the stored one.
func TestG4OlderViewWithdrawsNoRevocation(t *testing.T) {
	m, now, at := ct.Map(1), candmap.Stamp(time.Now()), paths.Layout{Root: t.TempDir()}
	ct.SetPeople(m, ct.Person("bob", 1))
	view := &candmap.View{Map: ct.Verified(m, 1), Roster: ct.Roster(1)}
	sessions := logins.New(logins.Config{File: filepath.Join(t.TempDir(), "sweep"), Log: zap.NewNop()})
	u := sshfiles.NewReconciler(sshfiles.ReconcilerConfig{
		Files: newSSHFiles(t, at, func() time.Time { return now }), Sessions: sessions, Unwatched: true, Log: zap.NewNop(),
		View: func() *candmap.View { return view }, Trust: func() sshfiles.Trust { return sshfiles.Trust{Fresh: true, Last: now} },
	})
	sessions.RevokePeople(sshd.People(m, now), nil)
	err := errors.Join(u.Authorize(t.Context()), os.Remove(filepath.Join(at.RootHome(), ".ssh/a")))
	view = &candmap.View{Map: ct.Verified(ct.Map(1), 1), Roster: view.Roster}
	if err = errors.Join(err, u.Authorize(t.Context())); err != nil || len(sessions.ListPending()) == 0 {
		t.Errorf("nobody looks for bob's sessions: %v", err)
	}
}
