package client

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/ssh"
)

// machine is a folder in the form of proc(5).
type machine struct {
	t *testing.T
	ProcDir
	last int
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// start adds a process with its open files.
func (m *machine) start(parent int, name, environ string, files ...string) int {
	m.last++
	m.must(os.MkdirAll(m.path(m.last, "fd"), 0o700))
	m.must(os.WriteFile(m.path(m.last, "stat"), fmt.Appendf(nil, "%d (%s) S %d 1", m.last, name, parent), 0o600))
	m.must(os.WriteFile(m.path(m.last, "environ"), []byte("A=b\x00"+environ+"\x00"), 0o600))
	for i, target := range files {
		m.must(os.Symlink(target, m.path(m.last, fmt.Sprint("fd/", i))))
	}
	return m.last
}

// logIn adds a session, and returns its shell, its environment and the fingerprint of its key.
func (m *machine) logIn() (shell int, environ, fingerprint string) {
	public, _, err := ed25519.GenerateKey(nil)
	m.must(err)
	key, err := ssh.NewPublicKey(public)
	m.must(err)
	file := filepath.Join(m.t.TempDir(), "sshauth.abcdef")
	m.must(os.WriteFile(file, append([]byte("password\npublickey "), ssh.MarshalAuthorizedKey(key)...), 0o600))
	return m.start(m.start(1, "sshd", ""), "bash", authVariable+file), authVariable + file, ssh.FingerprintSHA256(key)
}

func TestFind(t *testing.T) {
	m := &machine{t: t, ProcDir: ProcDir(t.TempDir()), last: 1}
	alice, ofAlice, aliceKey := m.logIn()
	bob, ofBob, bobKey := m.logIn()
	m.start(alice, "tmux: client", ofAlice, "/dev/pts/1")
	m.start(bob, "tmux: client", ofBob, "/dev/pts/2")
	inTmux := func(terminals ...string) int { // alice has started the server
		return m.start(m.start(1, "tmux: server", ofAlice, append(terminals, "/dev/ptmx")...), "gnt-node", ofAlice)
	}
	for name, c := range map[string]struct {
		pid  int
		want string
	}{
		"in the session":           {m.start(bob, "gnt-node", ofBob), bobKey},
		"behind sudo and su":       {m.start(m.start(m.start(bob, "sudo", ""), "su) (-", ""), "gnt-node", ""), bobKey},
		"nohup":                    {m.start(1, "gnt-node", ofBob), bobKey},
		"another's tmux":           {inTmux("/dev/pts/2"), bobKey},
		"own tmux":                 {inTmux("/dev/pts/1"), aliceKey},
		"shared tmux":              {inTmux("/dev/pts/1", "/dev/pts/2"), ""},
		"detached tmux":            {inTmux(), ""},
		"cron":                     {m.start(m.start(1, "cron", ""), "gnt-node", ""), ""},
		"sshd that alice started":  {m.start(m.start(alice, "sshd", ofAlice), "gnt-node", ""), ""},
		"session that has ended":   {m.start(1, "gnt-node", authVariable+"/nowhere/sshauth.abcdef"), ""},
		"process that has ended":   {m.last + 100, ""},
		"file that is not of sshd": {m.start(1, "gnt-node", authVariable+"/dev/zero"), ""},
	} {
		if got := m.Find(c.pid); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
