package sshfiles

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// restart starts noded again, with this authorized_keys in noded.toml.
func (m *machine) restart(named string) { m.restartWith(sshd.Overrides{AuthorizedKeys: named}) }

func (m *machine) restartWith(o sshd.Overrides) {
	o.SSHD, o.SSHDConfig = filepath.Join(m.cfg.Paths.Root, "sshd"), m.conf
	m.cfg.SSHD = sshd.New(sshd.Config{Paths: m.cfg.Paths, Overrides: o, Log: m.cfg.Log})
	m.cfg.Command = sshcommand.New(sshcommand.Config{SSHD: m.cfg.SSHD, Paths: m.cfg.Paths, Now: time.Now, Log: m.cfg.Log})
	m.Files = New(m.cfg)
}

func (m *machine) forgetPlaces() { m.must(os.Remove(filepath.Join(m.cfg.Paths.NodeDir(), placesFile))) }

// wantPeople checks whose lines a file has.
func (m *machine) wantPeople(path, want string) {
	m.t.Helper()
	var names []string
	for _, p := range (sshkeys.Owner{Cluster: m.cfg.Cluster}).ListPersonLines([]byte(m.read(path)), nil) {
		names = append(names, p.Name)
	}
	if slices.Sort(names); strings.Join(names, " ") != want {
		m.t.Errorf("%s has %q, want %q", filepath.Base(path), names, want)
	}
}

// served is a machine with a real sshd.
type served struct {
	*machine
	server     *sshdtest.Server
	dir        string // for key files; sshd sees it, too
	alice, bob candmap.Person
}

// newServed starts an sshd that reads the file old.
func newServed(t *testing.T) *served {
	dir, err := os.MkdirTemp("/dev/shm", "rolekey") // sshd has a /tmp of its own
	if err != nil {
		t.Skip("SKIP:", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &served{machine: newMachine(t), server: sshdtest.Start(t, sshdtest.OwnAddress(), "", "alice", "bob"), dir: dir}
	s.alice = candmap.Person{Name: "alice", SSH: []cluster.SSHKey{s.server.Public("alice")}}
	s.bob = candmap.Person{Name: "bob", SSH: []cluster.SSHKey{s.server.Public("bob")}}
	s.conf = s.in("sshd_config")
	s.configure(s.in("old"))
	main := filepath.Join(s.server.Dir, "config")
	s.write(main, fmt.Sprintf("PidFile %s\nInclude %s\n%s", s.in("pid"), s.conf, s.read(main)))
	s.write(s.in("pid"), s.read(filepath.Join(s.server.Dir, "pid")))
	s.reload()
	sshdtest.WriteScript(t, filepath.Join(s.cfg.Paths.Root, "sshd"), "#!/bin/sh\nexec '"+strings.Join(s.server.Command().Args, "' '")+"' \"$@\" -f "+s.in("main"))
	s.write(s.in("main"), s.read(main))
	return s
}

func (s *served) in(name string) string { return filepath.Join(s.dir, name) }

func (s *served) configure(files string) { s.write(s.conf, "AuthorizedKeysFile "+files+"\n") }

// reload returns when sshd has written its pid file again.
func (s *served) reload() {
	before, err := os.Stat(s.in("pid"))
	s.must(err)
	s.must(sshcommand.Reload(s.in("pid"), false))
	waittest.Wait{Limit: time.Minute, Every: time.Millisecond}.UntilTrue(s.t, "the pid file", func() bool {
		info, err := os.Stat(s.in("pid"))
		return err == nil && info.Size() > 0 && info.ModTime().After(before.ModTime())
	})
}

// start starts noded, and reloads sshd, which is then newer than all of its files.
func (s *served) start() {
	s.restart("")
	s.follow(s.alice, s.bob)
	s.reload()
}

func (s *served) wantLogin(name string, want bool) {
	s.t.Helper()
	c, err := s.server.Connect("127.0.0.1", ssh.PublicKeys(s.server.Keys[name]))
	if err == nil {
		_ = c.Close()
	}
	if (err == nil) != want {
		s.t.Errorf("login of %s: %v, want success: %t", name, err, want)
	}
}

// TestG4UnreloadedSSHD: the file that the running sshd reads follows the map, and is searched, until
// sshd has read the configuration that names another.
func TestG4UnreloadedSSHD(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, change := range map[string]func(*served){
		"another file": func(s *served) { s.configure(s.in("new")) },
		"a file first": func(s *served) { s.configure(s.in("new") + " " + s.in("old")) },
		"invalid":      func(s *served) { s.configure(s.in("new") + "\nNoSuchSetting yes") },
		"no file":      func(s *served) { s.configure("none") },
		"old time": func(s *served) {
			s.configure(s.in("new"))
			s.must(os.Chtimes(s.conf, time.Unix(1, 0), time.Unix(1, 0)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServed(t)
			s.start()
			change(s)
			_ = s.Authorize(t.Context(), withAdmins(s.alice, s.bob), fresh()) // an invalid configuration may be an error
			s.restart("")
			_ = s.Authorize(t.Context(), withAdmins(s.alice), fresh())
			s.wantLogin("alice", true)
			s.wantLogin("bob", false)

			s.write(s.in("old"), s.read(s.in("old"))+keyLine(s.bob.SSH[0])+"\n")
			if found := s.RootKeys(t.Context()); len(found.Keys)+len(found.Problems) != 1 {
				t.Errorf("bob's own line: %+v", found)
			}

			s.configure(s.in("new"))
			v := s.follow(s.alice)
			_, err := s.DisableLines(t.Context(), v, &rpc.DisableLinesRequest{Keys: []string{sshkeys.Fingerprint(s.bob.SSH[0])}})
			s.must(err)
			s.wantLogin("bob", false)
			s.wantPeople(s.in("old"), "alice")
			s.reload()
			s.follow(s.alice)
			s.wantPeople(s.in("old"), "")
			s.wantLogin("alice", true)
			if places := s.places().list(); !slices.Equal(places, []string{s.in("new")}) {
				t.Errorf("the list has %q", places)
			}
		})
	}
}

// TestLeaveWithAnUnreloadedSSHD: a key in a file that sshd does not read yet is no way in.
func TestLeaveWithAnUnreloadedSSHD(t *testing.T) {
	s := newServed(t)
	s.start()
	s.configure(s.in("new"))
	s.write(s.in("new"), keyLine(sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()))+"\n")
	s.restart("")
	s.wantKept(2)
	s.wantLogin("alice", true)
	if text := s.read(s.in("old")); strings.Count(text, "rolekey:") != 2 {
		t.Errorf("keys of nodes are left:\n%s", text)
	}
	s.must(s.remove(t.Context()))
	s.wantLogin("alice", false)
}

// TestG4FileOfOtherAddresses: a file stays while some logins read no other.
func TestG4FileOfOtherAddresses(t *testing.T) {
	s := newServed(t)
	s.start()
	s.configure(s.in("new") + "\nMatch Address 198.51.100.0/24\nAuthorizedKeysFile " + s.in("old") + "\nMatch all")
	s.follow(s.alice, s.bob)
	s.reload()
	s.follow(s.alice)
	s.wantPeople(s.in("old"), "alice")
}

// TestG4PatternWithARealSSHD: the block is in a file named *, which every version of sshd reads for that pattern.
func TestG4PatternWithARealSSHD(t *testing.T) {
	s := newServed(t)
	s.start()
	odd := s.in("d/*")
	s.must(os.Mkdir(s.in("d"), 0o700))
	s.must(os.Rename(s.in("old"), odd))
	s.forgetPlaces()
	s.configure(odd)
	s.restart("")
	s.follow(s.alice)
	s.reload()
	s.follow(s.alice)
	s.wantLogin("alice", true)
	s.wantLogin("bob", false)

	s.configure(odd + " " + s.in("new"))
	s.follow(s.alice)
	s.wantLogin("alice", true)
	s.reload()
	s.follow(s.alice)
	s.wantLogin("alice", true)
	s.wantPeople(odd, "")
}

// TestG4BlockWithoutARecord: the block in sshd's default file is found without the list of files.
func TestG4BlockWithoutARecord(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, "authorizedkeysfile .ssh/authorized_keys\n")
	m.follow(alice, bob)
	m.forgetPlaces()
	m.write(m.conf, "authorizedkeysfile .ssh/a\n")
	for range 2 {
		m.restart("")
		m.follow(alice)
		m.wantPeople(filepath.Join(filepath.Dir(m.keys), "authorized_keys"), "alice")
	}
}

func (m *machine) listOddNames() (names []string) {
	m.must(filepath.WalkDir(m.cfg.Paths.RootHome(), func(path string, _ os.DirEntry, err error) error {
		if strings.ContainsAny(filepath.Base(path), "*[%") {
			names = append(names, path)
		}
		return err
	}))
	return names
}

func TestNoFileIsMadeFromAPattern(t *testing.T) {
	for _, c := range []struct{ files, named, says string }{
		{".ssh/d/[0-9][0-9]-* .ssh/a", "", ""},
		{".ssh/*/%u .ssh/a", "", ""},
		{".ssh/d/*", "", "only patterns: its configuration says AuthorizedKeysFile .ssh/d/*"},
		{".ssh/a", "%h/.ssh/a", ""},
		{".ssh/*", "%h/.ssh/a", ""},
		{".ssh/a", "%h/.ssh/*", "noded.toml names as authorized_keys"},
		{".ssh/a", "%h/.ssh/%x", "noded.toml names as authorized_keys"},
	} {
		m := newMachine(t)
		sshdtest.Program(t, filepath.Join(m.cfg.Paths.Root, "sshd"), "OpenSSH_10.0p2", m.conf)
		m.write(m.conf, "authorizedkeysfile "+c.files+"\n")
		m.must(sshd.Overrides{AuthorizedKeys: c.named}.Check())
		m.restart(c.named)
		m.follow(alice)
		said := strings.Join(m.Warnings(), "\n")
		if odd := m.listOddNames(); len(odd) > 0 || (said == "") != (c.says == "") || !strings.Contains(said, c.says) {
			t.Errorf("%+v: created %q, said %q", c, odd, said)
		}
		if c.files != ".ssh/d/*" {
			m.wantPeople(m.keys, "alice")
		}
	}
}

// TestG4UpgradeWithAnOddFile: release 0.3.0 has its block in a file that is named like a pattern, or with a token.
func TestG4UpgradeWithAnOddFile(t *testing.T) {
	for _, c := range []struct{ odd, files, named string }{{"*", ".ssh/*", ""}, {"%U", ".ssh/%U", "%U"}} {
		m := newMachine(t)
		m.follow(alice, bob)
		dir := filepath.Dir(m.keys)
		odd := filepath.Join(dir, c.odd)
		if c.named != "" {
			c.named = odd
		}
		m.must(os.Rename(m.keys, odd))
		m.forgetPlaces()
		m.write(m.conf, "authorizedkeysfile "+c.files+"\n"+noListener)
		m.restart(c.named)
		m.follow(alice)
		if c.named != "" {
			m.wantPeople(filepath.Join(dir, fmt.Sprint(os.Geteuid())), "alice")
			m.wantPeople(odd, "")
			continue
		}
		m.wantPeople(odd, "alice")
		m.follow(alice, bob)
		m.wantPeople(odd, "alice bob")
		m.must(os.Remove(odd))
		sshdtest.WriteScript(t, filepath.Join(m.cfg.Paths.Root, "sshd"), "#!/bin/sh\nexit 255\n")
		m.restart("")
		_ = m.Authorize(t.Context(), withAdmins(alice), fresh()) // sshd does not answer
		if _, err := os.Stat(odd); err == nil {
			t.Errorf("%s was created again", odd)
		}
	}
}

// TestG4NamedFileThatSSHDDoesNotRead: a wrong path in noded.toml locks nobody out.
func TestG4NamedFileThatSSHDDoesNotRead(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, "authorizedkeysfile .ssh/a\n"+noListener)
	m.follow(alice, bob)
	m.restart(m.keys + "2")
	m.follow(alice)
	m.wantPeople(m.keys, "alice")
}
