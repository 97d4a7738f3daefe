package sshfiles

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/tests/harness/waittest"
)

func (m *machine) locateRecord() string {
	return filepath.Join(m.cfg.Paths.NodeDir(), "sshd-settings.json")
}

func (m *machine) describeOwner(path string) string {
	var st syscall.Stat_t
	m.must(syscall.Stat(path, &st))
	return fmt.Sprintf("%d %o", st.Uid, st.Mode&0o777)
}

// useDaemonAccount starts noded for the account daemon, and returns its home.
func (m *machine) useDaemonAccount() string {
	home := m.cfg.Paths.In("/home")
	m.must(os.Mkdir(home, 0o700))
	m.restartWith(sshd.Overrides{User: "daemon", Home: home})
	if a, err := m.cfg.SSHD.Account(); err != nil || a.UID != 1 || os.Chown(home, 1, 1) != nil {
		m.t.Skip("SKIP: needs root, and the account daemon with the ID 1")
	}
	return home
}

// TestG8AccountStays: no value of ssh.user takes the key file from its owner, or stops revocations there.
func TestG8AccountStays(t *testing.T) {
	m := newMachine(t)
	home := m.useDaemonAccount()
	keys := filepath.Join(home, ".ssh/a")
	m.follow(alice, bob)
	for _, c := range []struct {
		o             sshd.Overrides
		account, says string
	}{
		{sshd.Overrides{User: "deamon"}, "daemon", "unknown user deamon"},
		{sshd.Overrides{}, "daemon", `user = "root"`},
		{sshd.Overrides{User: "root", Home: home}, "root", "owned by uid 1"},
		{sshd.Overrides{User: "root", AuthorizedKeys: keys}, "root", "does not read"},
		{sshd.Overrides{User: "root"}, "root", ""},
		{sshd.Overrides{}, "root", ""},
	} {
		m.restartWith(c.o)
		m.follow(alice, bob)
		m.follow(alice)
		m.wantPeople(keys, "alice")
		a, _ := m.cfg.SSHD.Account()
		said := strings.Join(m.Warnings(), "\n")
		if a.Name != c.account || m.describeOwner(keys) != "1 600" || !strings.Contains(said, c.says) || (said == "") != (c.says == "") {
			t.Errorf("%+v: account %s, file %s, said %q", c, a.Name, m.describeOwner(keys), said)
		}
	}
}

func TestLeaveUsesTheRecordedAccount(t *testing.T) {
	m := newMachine(t)
	keys := filepath.Join(m.useDaemonAccount(), ".ssh/a")
	m.follow(alice)
	m.restart("")
	m.wantKept(1)
	if _, err := os.Stat(m.keys); err == nil || m.describeOwner(keys) != "1 600" {
		t.Errorf("root's file: %v; the account's: %s", err, m.describeOwner(keys))
	}
}

func TestKeyFileOutsideTheHome(t *testing.T) {
	m := newMachine(t)
	m.useDaemonAccount()
	keys := m.cfg.Paths.In("/etc/keys/daemon")
	m.write(m.conf, "authorizedkeysfile "+keys+"\nstrictmodes yes\n")
	for _, step := range []string{"created", "repaired"} {
		m.follow(alice)
		if got := m.describeOwner(keys) + ", " + m.describeOwner(filepath.Dir(keys)); got != "0 644, 0 755" {
			t.Errorf("%s: %s", step, got)
		}
		m.must(os.Chmod(keys, 0o664))
	}
}

// TestG4LinkReplacedByACopy: the block stays out of a file that Proxmox would merge into the shared one.
func TestG4LinkReplacedByACopy(t *testing.T) {
	s := newServed(t)
	s.write(s.in("shared"), "")
	s.must(os.Symlink(s.in("shared"), s.in("link")))
	s.configure(s.in("link") + " " + s.in("old"))
	s.start()
	s.must(os.Remove(s.in("link")))
	s.write(s.in("link"), "")
	for _, damage := range []func(){
		func() {},
		func() { s.must(os.Remove(s.locateRecord())) },
		func() { s.write(s.locateRecord(), "{") },
		func() { s.must(os.Remove(s.locateRecord())); s.must(os.Mkdir(s.locateRecord(), 0o700)) }, // it cannot be saved
	} {
		damage()
		s.restart("")
		s.follow(s.alice)
		s.wantPeople(s.in("link"), "")
		s.wantLogin("alice", true)
	}
	s.wantLogin("bob", false)
	s.configure(s.in("new") + " " + s.in("link") + " " + s.in("old"))
	s.follow(s.alice)
	s.wantPeople(s.in("new"), "alice")
}

func TestBlockBehindALinkIsNamed(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, "authorizedkeysfile .ssh/a .ssh/b\n")
	m.follow(alice, bob)
	shared := m.cfg.Paths.In("/shared")
	m.must(os.Rename(m.keys, shared))
	m.must(os.Symlink(shared, m.keys))
	m.restart("")
	err := m.Authorize(t.Context(), withAdmins(alice), fresh())
	set, _ := m.cfg.SSHD.Settings(t.Context())
	if linked := m.ListLinkedBlocks(set); !strings.Contains(fmt.Sprint(err), shared+": delete") || !slices.Equal(linked, []string{shared}) {
		t.Errorf("%v; %q", err, linked)
	}
	m.write(shared, "")
	m.follow(alice)
}

// TestG4OptionsOfAnIdleSSHD: the options of the last listener count until another one runs.
func TestG4OptionsOfAnIdleSSHD(t *testing.T) {
	m := newMachine(t)
	pidFile, program := m.cfg.Paths.In("/pid"), filepath.Join(t.TempDir(), "sshd")
	sshdtest.WriteScript(t, program, m.read("/bin/sleep"))
	sshdtest.WriteScript(t, m.cfg.Paths.In("/sshd"), "#!/bin/sh\necho pidfile "+pidFile+`
case "$*" in -V) echo OpenSSH_9.2;; *=.ssh/a*) echo authorizedkeysfile .ssh/a;; *) echo authorizedkeysfile .ssh/b;; esac`)
	followWithListener := func(options string) {
		cmd := &exec.Cmd{Path: program, Args: []string{"sshd: sshd -D " + options + " [listener]", "600"}}
		m.must(cmd.Start())
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		waittest.Wait{Limit: time.Minute}.UntilTrue(t, "the title", func() bool { return strings.Contains(system.Proc.Title(cmd.Process.Pid), "[listener]") })
		m.write(pidFile, fmt.Sprint(cmd.Process.Pid))
		m.follow(alice, bob)
	}
	followWithListener("-oAuthorizedKeysFile=.ssh/a")
	m.restart("")
	m.follow(alice)
	m.wantPeople(m.keys, "alice")
	followWithListener("")
	m.wantPeople(filepath.Join(filepath.Dir(m.keys), "b"), "alice bob")
}

func TestG4ExpiriesWithoutAVersion(t *testing.T) {
	m := newMachine(t)
	m.follow(alice, bob)
	sshdtest.WriteScript(t, m.cfg.Paths.In("/sshd"), "#!/bin/sh\necho OpenSSL version mismatch >&2; exit 255\n")
	for _, isRecorded := range []bool{true, false} {
		m.restart("")
		_ = m.Authorize(t.Context(), withAdmins(alice), fresh()) // sshd does not answer
		m.wantPeople(m.keys, "alice")
		if text := m.read(m.keys); strings.Count(text, "expiry-time=") != strings.Count(text, " rolekey:") || strings.Contains(text, `Z"`) != isRecorded {
			t.Errorf("recorded: %t\n%s", isRecorded, text)
		}
		m.must(os.RemoveAll(m.locateRecord()))
	}
}
