package sshfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
)

// TestG4AuthorizeReportsInvalidEntries: the failure is returned, and bob is revoked all the same.
func TestG4AuthorizeReportsInvalidEntries(t *testing.T) {
	for name, spoil := range map[string]func(*candmap.Map){
		"node":   func(m *candmap.Map) { m.Candidates[1].From = nil },
		"person": func(m *candmap.Map) { m.People = append(m.People, candmap.Person{Name: "no name", SSH: bob.SSH}) },
	} {
		m, v := newMachine(t), withAdmins(alice)
		m.follow(alice, bob)
		spoil(v.Map.Map)

		if m.Authorize(t.Context(), v, fresh()) == nil {
			t.Errorf("invalid %s: got no error, want one", name)
		}
		m.wantPeople(m.keys, "alice")
	}
}

// TestG4AuthorizeReportsOutdatedNote: after a restart, the note could restore a key that was revoked.
func TestG4AuthorizeReportsOutdatedNote(t *testing.T) {
	m := newMachine(t)
	m.denyBob()
	m.follow(alice, bob)
	dir := filepath.Dir(m.locateWithheld(m.keys))
	m.must(os.Chmod(dir, 0o500))
	defer func() { m.must(os.Chmod(dir, 0o700)) }()

	// Without capabilities, the mode binds root, too.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var before [2]unix.CapUserData
	m.must(unix.Capget(header, &before[0]))
	reduced := before
	reduced[0].Effective = 0
	m.must(unix.Capset(header, &reduced[0]))
	defer func() { m.must(unix.Capset(header, &before[0])) }()

	if err := m.Authorize(t.Context(), withAdmins(alice), fresh()); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want %v", err, fs.ErrPermission)
	}
}

// TestG4AuthorizeTellsLatestExpiry: after a failed write, a file may have the old time or the new one.
func TestG4AuthorizeTellsLatestExpiry(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		fails       bool
		lease, want time.Duration
	}{
		"shortened":              {false, day, day},
		"shortened, not written": {true, day, 2 * day},
		"extended, not written":  {true, 6 * day, 6 * day},
	} {
		m, now := newMachine(t), time.Now().Truncate(time.Second)
		m.cfg.Now = func() time.Time { return now }
		m.Files = New(m.cfg)
		authorize := func(lease time.Duration) error {
			v := withAdmins(alice)
			v.Map.SSHLeaseSeconds = uint32(lease.Seconds())
			v.Map.PeopleLeaseSeconds = v.Map.SSHLeaseSeconds
			return m.Authorize(t.Context(), v, fresh())
		}
		m.must(authorize(2 * day))
		if c.fails {
			m.must(errors.Join(os.Remove(m.keys), os.Mkdir(m.keys, 0o700)))
		}

		if err := authorize(c.lease); (err != nil) != c.fails {
			t.Errorf("%s: got %v, want an error: %t", name, err, c.fails)
		}
		if nodes, people := m.Expires().Sub(now), m.PeopleUntil().Sub(now); nodes != c.want || people != c.want {
			t.Errorf("%s: got %v for nodes and %v for people, want %v", name, nodes, people, c.want)
		}
	}
}

func TestG4AuthorizeWithoutKeysOfNodes(t *testing.T) {
	for _, byDesign := range []bool{false, true} {
		m, v := newMachine(t), view(time.Hour)
		if byDesign {
			v.Map.SSHReach = cluster.ReachNone
		} else {
			v.Map.Candidates[0].SSH, v.Map.Candidates[1].SSH = nil, nil
		}

		m.must(m.Authorize(t.Context(), v, fresh()))
		if got := m.Expires(); got.IsZero() == byDesign {
			t.Errorf("got the expiry time %v, want one: %t", got, byDesign)
		}
	}
}

// TestG4AuthorizeForOldSSHD: the master must not count on an expiry time that sshd does not know.
func TestG4AuthorizeForOldSSHD(t *testing.T) {
	m, v := newMachine(t), view(time.Hour)
	sshdtest.Program(t, filepath.Join(m.cfg.Paths.Root, "sshd"), "OpenSSH_7.4p1", m.conf)

	m.must(m.Authorize(t.Context(), v, fresh()))
	if got := m.Expires(); !got.IsZero() {
		t.Errorf("got the expiry time %v, want none", got)
	}
}

// TestG4AuthorizeWithoutSettings: if nothing tells which file sshd reads, the map is not enforced.
func TestG4AuthorizeWithoutSettings(t *testing.T) {
	m := newMachine(t)
	m.cfg.SSHD = sshd.New(sshd.Config{Paths: m.cfg.Paths, Overrides: sshd.Overrides{SSHD: m.conf + ".missing"}, Log: m.cfg.Log})
	m.Files = New(m.cfg)

	if m.Authorize(t.Context(), view(time.Hour), fresh()) == nil {
		t.Error("got no error, want one")
	}
}
