package sshfiles

import (
	"context"
	"crypto/rsa"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// makeUnmanagedView returns a map without any SSH key.
func makeUnmanagedView() *candmap.View {
	v := view(time.Hour)
	for i := range v.Map.Candidates {
		v.Map.Candidates[i].SSH = nil
	}
	return v
}

// breakSSHD replaces sshd by one that has never told its configuration.
func (m *machine) breakSSHD() {
	sshdtest.WriteScript(m.t, m.cfg.Paths.In("/sshd"), "#!/bin/sh\nexit 1\n")
	m.must(os.RemoveAll(m.locateRecord()))
	m.restart("")
}

func (m *machine) wantKeyCount(path string, want int) {
	m.t.Helper()
	if text := m.read(path); strings.Count(text, "rolekey:") != want {
		m.t.Errorf("got\n%s\nwant %d keys of the cluster", text, want)
	}
}

func TestG4AuthorizeRevokesWithoutSettings(t *testing.T) {
	for name, c := range map[string]struct {
		file     string
		unlisted bool
	}{
		"listed file":  {file: ".ssh/a"},
		"default file": {file: ".ssh/authorized_keys", unlisted: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.write(m.conf, "authorizedkeysfile "+c.file+"\n")
			m.follow(alice, bob)
			if c.unlisted {
				m.forgetPlaces()
			}
			m.breakSSHD()

			m.follow(alice)
			m.wantPeople(filepath.Join(m.cfg.Paths.RootHome(), c.file), "alice")
			if got := m.Warnings(); len(got) != 1 || !strings.Contains(got[0], "does not tell its configuration") {
				t.Errorf("got the warnings %q, want one about sshd's configuration", got)
			}
		})
	}
}

func TestAuthorizeNeedsNoSSHDWithoutKeys(t *testing.T) {
	m := newMachine(t)
	m.breakSSHD()

	if err := m.Authorize(t.Context(), makeUnmanagedView(), fresh()); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

func TestG4AuthorizeRevokesLastKeysWithoutSettings(t *testing.T) {
	m := newMachine(t)
	m.follow(alice)
	running := m.Files
	m.breakSSHD()
	running.cfg = m.cfg

	m.must(running.Authorize(t.Context(), makeUnmanagedView(), fresh()))
	m.wantKeyCount(m.keys, 0)
}

// TestG4AuthorizeRemembersKeys: a later run knows the revoked keys, from the map or from the file.
func TestG4AuthorizeRemembersKeys(t *testing.T) {
	m := newMachine(t)
	m.follow(alice, bob)
	m.Files = New(m.cfg)
	if !m.IsPersonKey(bob.SSH[0]) {
		t.Error("after a restart: got an unknown key, want that of a person")
	}

	upgraded := newMachine(t)
	upgraded.must(os.Mkdir(filepath.Dir(upgraded.keys), 0o700))
	upgraded.write(upgraded.keys, m.read(m.keys))
	upgraded.follow(alice)
	if !upgraded.history().HasKey(bob.SSH[0]) {
		t.Error("without a history: got an unknown key, want it taken from the file")
	}
}

// TestG4AuthorizeExposesLogins: sessions are ended by the keys that sshd reports.
func TestG4AuthorizeExposesLogins(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, m.read(m.conf)+"exposeauthinfo yes\n")

	m.follow(alice)
	if tells, err := m.cfg.Command.Tells(); !tells {
		t.Errorf("got %v, want an sshd that reports keys", err)
	}
}

// installKeyCommand leaves the drop-in by which sshd asks noded, and returns a view that wants it.
func (m *machine) installKeyCommand() *candmap.View {
	account, err := m.cfg.SSHD.Account()
	m.must(err)
	command := sshkeys.KeyCommand{
		Account: account.Name,
		Program: m.cfg.Paths.In("/noded"),
		Args:    []string{"--root", m.cfg.Paths.Root, "authorized-keys", "--"},
	}
	text, err := command.Render()
	m.must(errors.Join(err, os.MkdirAll(filepath.Dir(m.cfg.Paths.SSHDDropIn()), 0o700)))
	m.must(sshkeys.WriteDropIn(m.cfg.Paths.SSHDDropIn(), text))

	m.cfg.Command = sshcommand.New(sshcommand.Config{
		SSHD:    m.cfg.SSHD,
		Paths:   m.cfg.Paths,
		Program: command.Program,
		DialSSH: func(context.Context, netip.Addr, netip.AddrPort) (net.Conn, error) { return nil, net.ErrClosed },
		Reload:  func(context.Context, string) error { return nil },
		Step:    func(string) error { return errors.ErrUnsupported },
		Now:     time.Now,
		Log:     m.cfg.Log,
	})
	m.Files = New(m.cfg)

	settings := cluster.DefaultSSHSettings
	settings.Authorize = cluster.AuthorizeCommand
	nodes := []candmap.RosterNode{ct.RosterNode(1), ct.RosterNode(2)}
	v := view(time.Hour)
	v.Roster, err = ct.BuildRoster(nodes, &candmap.Settings{Name: "cluster.example", SSH: &settings})
	m.must(err)
	return v
}

// TestAuthorizeFollowsKeyCommand: the file has the nodes' keys only if sshd does not ask noded.
func TestAuthorizeFollowsKeyCommand(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, m.read(m.conf)+noListener+"authorizedkeyscommand /nonexistent/other\n")
	m.follow()
	v := m.installKeyCommand()

	m.must(m.authorize(t.Context(), v, fresh()))
	m.wantKeyCount(m.keys, 0)

	// Only Authorize finds out that another command hides noded's.
	m.must(m.Authorize(t.Context(), v, fresh()))
	m.wantKeyCount(m.keys, 2)
}

// TestAuthorizeKeepsCommandUntilWritten: without both, no candidate could log in.
func TestAuthorizeKeepsCommandUntilWritten(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, m.read(m.conf)+noListener)
	m.must(m.authorize(t.Context(), m.installKeyCommand(), fresh()))
	m.must(errors.Join(os.RemoveAll(m.keys), os.MkdirAll(m.keys, 0o700)))

	err := m.Authorize(t.Context(), view(time.Hour), fresh())
	if asks, _ := m.cfg.Command.State(); err == nil || !asks {
		t.Errorf("got %v, and sshd asks noded: %t; want an error and true", err, asks)
	}
}

func TestAuthorizeWaitsOnlyForNewWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		wantWait := func(ctx context.Context, name string, want time.Duration) {
			began := time.Now()
			err := m.Authorize(ctx, withAdmins(alice), fresh())
			if got := time.Since(began); got != want {
				t.Errorf("%s: got a wait of %v (%v), want %v", name, got, err, want)
			}
		}
		wantWait(t.Context(), "no writer", 0)

		writer, err := os.OpenFile(m.keys, os.O_WRONLY|os.O_TRUNC, 0)
		m.must(err)
		defer func() { m.must(writer.Close()) }()

		const limit = writerWait * 3 / 2
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		wantWait(ctx, "new writer", limit)
		wantWait(t.Context(), "same writer", 0)
	})
}

func TestG4AuthorizeUsesZoneOfSSHD(t *testing.T) {
	m := newMachine(t)
	sshdtest.Program(t, m.cfg.Paths.In("/sshd"), "OpenSSH_8.4p1", m.conf)
	m.must(os.MkdirAll(m.cfg.Paths.In("/etc/systemd"), 0o700))
	m.write(m.cfg.Paths.In("/etc/systemd/system.conf"), "DefaultEnvironment=TZ=WEST13\n")

	m.follow()
	want := m.Expires().UTC().Add(-13 * time.Hour).Format(`"20060102150405"`)
	if got := m.read(m.keys); !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant the expiry time %s", got, want)
	}
}

func TestAuthorizeRefusesShortRSAKey(t *testing.T) {
	modulus := new(big.Int).SetBit(big.NewInt(1), cluster.DefaultMinRSABits-1, 1)
	m, v := newMachine(t), withAdmins(alice, bob)
	key, err := ssh.NewPublicKey(&rsa.PublicKey{N: modulus, E: 65537})
	m.must(err)
	v.Map.People = slices.Clone(v.Map.People)
	v.Map.People[1].SSH = []cluster.SSHKey{{Type: key.Type(), Blob: key.Marshal()}}
	m.must(m.Authorize(t.Context(), v, fresh()))
	m.wantPeople(m.keys, "alice bob")

	v.Map.MinRSABits = 4096
	if m.Authorize(t.Context(), v, fresh()) == nil {
		t.Error("got no error, want one")
	}
	m.wantPeople(m.keys, "alice")
}

// TestG4AuthorizeWithoutBlock: an expiry time that cannot be written is not reported either.
func TestG4AuthorizeWithoutBlock(t *testing.T) {
	m := newMachine(t)
	m.cfg.Now = func() time.Time { return farFuture.AddDate(10, 0, 0) }
	m.Files = New(m.cfg)

	err := m.Authorize(t.Context(), view(time.Hour), fresh())
	if got := m.Expires(); err == nil || !got.IsZero() {
		t.Errorf("got %v and the expiry time %v, want an error and no time", err, got)
	}
}

func TestAuthorizeRecordsOnlyWorkingSettings(t *testing.T) {
	for name, c := range map[string]struct {
		view             *candmap.View
		home             os.FileMode
		recorded, warned bool
	}{
		"accepted":        {view: view(time.Hour), home: 0o700, recorded: true},
		"no keys":         {view: makeUnmanagedView(), home: 0o700},
		"writable by all": {view: view(time.Hour), home: 0o777, warned: true},
	} {
		m := newMachine(t)
		m.must(os.Chmod(m.cfg.Paths.RootHome(), c.home))

		err := m.Authorize(t.Context(), c.view, fresh())
		if got := atomicfile.Exists(m.locateRecord()); got != c.recorded {
			t.Errorf("%s: got a record: %t (%v), want %t", name, got, err, c.recorded)
		}
		if got := m.Warnings(); (len(got) > 0) != c.warned {
			t.Errorf("%s: got the warnings %q (%v), want some: %t", name, got, err, c.warned)
		}
	}
}

// TestG4AuthorizeWatchesEarlierFile: the running sshd may read it until a reload writes the PID file.
func TestG4AuthorizeWatchesEarlierFile(t *testing.T) {
	m := newMachine(t)
	m.follow(alice)
	pidFile := m.cfg.Paths.In("/sshd.pid")
	m.write(m.conf, "authorizedkeysfile .ssh/b\npidfile "+pidFile+"\n")
	m.restart("")
	set, err := m.findSettings(t.Context(), view(time.Hour))
	m.must(err)

	m.recordSSHDState(set)
	for _, want := range []string{m.keys, pidFile, m.conf, m.cfg.Paths.SSHDropIn()} {
		if got := m.Watched(); !slices.Contains(got, want) {
			t.Errorf("got %q, want %s among them", got, want)
		}
	}
}

func TestAuthorizeWarnsOfRefusals(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, m.read(m.conf)+"pubkeyauthentication no\n")

	m.follow()
	if got := m.Warnings(); len(got) != 1 {
		t.Errorf("got the warnings %q, want one", got)
	}
}

func TestAuthorizeCountsOnlyRepairs(t *testing.T) {
	for name, c := range map[string]struct {
		path   string
		report sshkeys.Report
		same   bool
		want   int
	}{
		"edited":     {"old", sshkeys.Report{Changed: true}, true, 1},
		"untouched":  {"old", sshkeys.Report{}, true, 0},
		"new block":  {"old", sshkeys.Report{Changed: true}, false, 0},
		"new file":   {"new", sshkeys.Report{Changed: true}, true, 0},
		"damaged":    {"new", sshkeys.Report{Damage: []string{"marker"}}, false, 1},
		"wrong mode": {"new", sshkeys.Report{Repaired: []string{"mode"}}, false, 1},
	} {
		m := newMachine(t)
		m.Files.keys.wrote = []string{"old"}
		m.Files.keys.report.Unsafe = []string{"mended since"}

		m.recordRepairs(map[string]sshkeys.Report{c.path: c.report}, c.same)
		if got := m.Repairs(); got != c.want || len(m.Warnings()) > 0 {
			t.Errorf("%s: got %d repairs and the warnings %q, want %d and none", name, got, m.Warnings(), c.want)
		}
	}
}

// blockReplacement makes each attempt to replace authorized_keys fail, by occupying the name of the
// temporary file. The file can still be edited in place, as on a full disk.
func (m *machine) blockReplacement() (unblock func()) {
	temp := atomicfile.TempName(m.keys + "." + m.cfg.Node.String())
	m.must(os.MkdirAll(filepath.Join(temp, "occupied"), 0o700))
	return func() { m.must(os.RemoveAll(temp)) }
}

// TestFailedWriteIsNoRepair: retries must not add up to the report that another program keeps
// rewriting the file. Only the write that succeeds is a repair.
func TestFailedWriteIsNoRepair(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*machine)
		want   int
	}{
		"sorted":    {func(m *machine) { m.sortKeys("") }, 1},
		"hard link": {func(m *machine) { m.must(os.Link(m.keys, m.keys+".link")) }, 1},
		"untouched": {func(*machine) {}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			v := m.follow(alice, bob)
			c.change(m)

			unblock := m.blockReplacement()
			for range rivalMany {
				if m.Authorize(t.Context(), withAdmins(alice), fresh()) == nil {
					t.Fatal("the file was replaced")
				}
			}
			if got := m.Repairs(); got != 0 {
				t.Errorf("after the failed writes: got %d repairs, want 0", got)
			}

			// The first block returns, and undoes noded's own edit in place.
			unblock()
			m.must(m.Authorize(t.Context(), v, fresh()))
			if got := m.Repairs(); got != c.want {
				t.Errorf("after the successful write: got %d repairs, want %d", got, c.want)
			}
		})
	}
}

// TestAuthorizeAuditsEveryRepair: the second repair within a minute gets its line from a later call.
func TestAuthorizeAuditsEveryRepair(t *testing.T) {
	m, now := newMachine(t), time.Now()
	path := m.cfg.Paths.In("/audit.log")
	m.cfg.Now = func() time.Time { return now }
	m.cfg.Audit = audit.New(audit.Config{Path: path, Daemon: "noded", Now: time.Now})
	m.Files = New(m.cfg)
	stop := m.cfg.Audit.Start(t.Context(), "test")
	m.follow()

	for range 2 {
		now = now.Add(time.Second)
		m.must(os.Remove(m.keys))
		m.follow()
	}
	now = now.Add(auditEvery)
	m.follow()
	stop()

	if got := m.read(path); strings.Count(got, string(audit.KeysRepaired)) != 2 {
		t.Errorf("got\n%s\nwant two repairs", got)
	}
}

func TestAuthorizeLeavesUnsafeFile(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, "authorizedkeysfile .ssh/a .ssh/b\n"+noListener)
	m.follow(alice)
	other := m.cfg.Paths.In("/other")
	m.write(other, "")
	m.must(errors.Join(os.Remove(m.keys), os.Symlink(other, m.keys)))

	if err := m.Authorize(t.Context(), withAdmins(alice), fresh()); !errors.Is(err, sshkeys.ErrUnsafe) {
		t.Errorf("got %v, want %v", err, sshkeys.ErrUnsafe)
	}

	m.follow(alice)
	m.wantPeople(filepath.Join(filepath.Dir(m.keys), "b"), "alice")
}
