package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// keypair is an SSH key of an administrator: two files, and the fingerprint.
type keypair struct{ private, public, fingerprint string }

func (w *world) keypair() keypair {
	w.T.Helper()
	k := keypair{private: filepath.Join(w.T.TempDir(), "id")}
	k.public = k.private + ".pub"
	w.Check(kit.NewSSHKey(k.private))
	text, err := os.ReadFile(k.private)
	w.Check(err)
	key, err := ssh.ParsePrivateKey(text)
	w.Check(err)
	w.Check(os.WriteFile(k.public, ssh.MarshalAuthorizedKey(key.PublicKey()), 0o600))
	k.fingerprint = ssh.FingerprintSHA256(key.PublicKey())
	return k
}

// hire adds an administrator with a new SSH key. The access ends with the test.
func (w *world) hire(name string, flags ...string) keypair {
	w.T.Helper()
	k := w.keypair()
	w.T.Cleanup(func() {
		if r, err := w.tryAdmin("gnt-cluster", "admin", "remove", "--yes-do-it", name); err != nil {
			w.T.Errorf("remove %s: %v", name, err)
		} else if r.Code != 0 {
			w.T.Logf("remove %s: %s", name, r.Stderr) // the test has done that
		}
	})
	w.admin(0, append([]string{"gnt-cluster", "admin", "add", name, "--ssh-key", k.public}, flags...)...)
	return k
}

// comesIn checks that a person can log in from one node to others. It must be a node that
// has no key of its own for them.
func (w *world) comesIn(k keypair, from string, to ...string) {
	w.T.Helper()
	for _, n := range to {
		if err := w.LoginWith(w.Ctx, k.private, w.FindNode(from), w.FindNode(n)); err != nil {
			w.T.Errorf("from %s to %s: %v", from, n, err)
		}
	}
}

// wantAccepted checks that sshd accepts a revoked key. noded may end the session at once.
func (w *world) wantAccepted(k keypair, from, to string) {
	w.T.Helper()
	if err := kit.Accepted(w.LoginWith(w.Ctx, k.private, w.FindNode(from), w.FindNode(to))); err != nil {
		w.T.Errorf("from %s to %s: %v", from, to, err)
	}
}

// staysOut checks that sshd refuses a person's key.
func (w *world) staysOut(k keypair, from string, to ...string) {
	w.T.Helper()
	for _, n := range to {
		if err := kit.ShutOut(w.LoginWith(w.Ctx, k.private, w.FindNode(from), w.FindNode(n))); err != nil {
			w.T.Errorf("from %s to %s: %v", from, n, err)
		}
	}
}

// visit is a session that a person has opened.
type visit struct {
	*lab.Process
	lines *bufio.Reader
}

func (w *world) visit(k keypair, from, to string) visit {
	w.T.Helper()
	n := w.FindNode(to)
	p, err := w.Spawn(w.Ctx, lab.Cmd{Node: from, Stderr: w.T.Output(), Args: []string{
		"ssh", "-o", "BatchMode=yes", "-i", k.private, "-o", "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-p", fmt.Sprint(n.SSHPort), "-l", n.User, n.Name, "cat",
	}})
	w.Check(err)
	v := visit{p, bufio.NewReader(p.Stdout)}
	if !v.alive() {
		w.T.Fatalf("no session from %s to %s", from, to)
	}
	return v
}

func (v visit) alive() bool {
	if _, err := fmt.Fprintln(v.Stdin, "hello"); err != nil {
		return false
	}
	line, err := v.lines.ReadString('\n')
	return err == nil && line == "hello\n"
}

var everyNode = []string{"node1", "node2", "node3", "node4", "node5"}

// TestG4PeopleLogIn: administrators log in to every node. When a command that takes a key
// away returns, the sessions by that key have ended, and those of a colleague at the same
// address have not.
func TestG4PeopleLogIn(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice, bob, second := w.hire("alice"), w.hire("bob"), w.keypair()
	w.admin(0, "gnt-cluster", "admin", "modify", "alice", "--add-ssh-key", second.public)
	for _, k := range []keypair{alice, bob, second} {
		w.comesIn(k, "node5", everyNode[:4]...)
		w.comesIn(k, "node4", "node5")
	}
	first, other, colleague := w.visit(alice, "node5", "node4"), w.visit(second, "node5", "node4"), w.visit(bob, "node5", "node4")

	w.admin(0, "gnt-cluster", "admin", "modify", "alice", "--remove-ssh-key", alice.fingerprint)
	if first.alive() {
		t.Error("a session by the removed key goes on")
	}
	w.staysOut(alice, "node5", everyNode[:4]...)
	if !other.alive() || !colleague.alive() {
		t.Error("sessions by other keys ended")
	}

	w.admin(0, "gnt-cluster", "admin", "remove", "alice")
	if other.alive() {
		t.Error("alice's session goes on")
	}
	w.staysOut(second, "node5", everyNode[:4]...)
	w.comesIn(bob, "node5", everyNode[:4]...)
	if !colleague.alive() {
		t.Error("bob's session ended")
	}
	w.Check(colleague.Stdin.Close())
	w.VerifyCluster()
}

// TestG4PeopleFromBastion: keys that are good from one node only.
func TestG4PeopleFromBastion(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	k := w.hire("alice", "--from", "node:node5")
	w.comesIn(k, "node5", "node1", "node4")
	w.staysOut(k, "node4", "node1", "node5")
}

// TestG4PeopleUntil: an access ends by itself, and so does the running session.
func TestG4PeopleUntil(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	const lasts = 8 * time.Second
	k := w.hire("alice", "--until", "1h") // the login may take any time
	v := w.visit(k, "node5", "node4")
	began := time.Now()
	w.admin(0, "gnt-cluster", "admin", "modify", "alice", "--until", lasts.String())
	_, err := io.Copy(io.Discard, v.lines) // until its end
	w.Check(err)
	if took := time.Since(began); took < lasts-2*time.Second {
		t.Errorf("the session ended after %v", took)
	}
	w.WaitUntil("the key is refused", func(context.Context) error {
		return kit.ShutOut(w.LoginWith(w.Ctx, k.private, w.FindNode("node5"), w.FindNode("node1")))
	})
}

// TestG4PeopleInCommandMode: people log in also if sshd asks noded for the keys of nodes, and
// while noded does not run.
func TestG4PeopleInCommandMode(t *testing.T) {
	suite.Require(t, suite.Slow)
	a := asks(t)
	k := a.hire("alice")
	a.comesIn(k, "node5", everyNode[:4]...)
	a.Check(a.Kill(a.Ctx, "node4", lab.Noded))
	a.comesIn(k, "node5", "node4")
	a.Check(a.Start(a.Ctx, "node4"))
	a.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "alice")
	a.staysOut(k, "node5", everyNode[:4]...)
}
