package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/sshkeys"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

func (w *world) readKeys(n lab.Node) string {
	w.T.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	w.Check(err)
	return string(text)
}

// hireOnMachines adds an administrator whose key is also the file /tmp/NAME of every machine.
func (w *world) hireOnMachines(name string) keypair {
	w.T.Helper()
	k := w.keypair()
	for _, n := range w.ListNodes() {
		w.Check(errors.Join(copyKey(k.private, n.File("/tmp/"+name)), copyKey(k.public, n.File("/tmp/"+name+".pub"))))
	}
	w.T.Cleanup(func() { _, _ = w.tryAdmin("gnt-cluster", "admin", "remove", "--yes-do-it", name) }) // the test may have done that
	w.admin(0, "gnt-cluster", "admin", "add", name, "--ssh-key", "/tmp/"+name+".pub")
	return k
}

func copyKey(from, to string) error {
	text, err := os.ReadFile(from)
	return errors.Join(err, os.WriteFile(to, text, 0o600))
}

// TestG4MachinesSortedKeyFile: sort -u runs while noded is stopped, and meanwhile a person and a candidate
// lose their access.
func TestG4MachinesSortedKeyFile(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, way := range []string{"file", "command"} {
		t.Run(way, func(t *testing.T) {
			suite.KeepInCI(t, way == "file")
			w := machines(t)
			former, n := w.FindNode("node2"), w.FindNode("node3")
			t.Cleanup(func() { w.admin(0, "gnt-cluster", "modify", "--ssh-authorize=file") })
			w.awaitAuthorize(n, way)
			w.modify(former.Name, "-C", "yes")
			stolen, err := os.ReadFile(former.File("/var/lib/rolekey/ssh/id"))
			w.Check(err)
			alice, bob := w.hireOnMachines("alice"), w.hireOnMachines("bob")
			w.allow(n, "# a line of the site\n")
			session := w.visit(keypair{private: "/tmp/bob"}, "node2", "node3")

			w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
			w.Check(w.shell(n.Name, "sort -u -o /root/.ssh/authorized_keys /root/.ssh/authorized_keys"))
			w.admin(3, "gnt-cluster", "admin", "remove", "bob")
			w.admin(3, "gnt-node", "modify", "-C", "no", former.Name)
			w.startAll()
			w.WaitUntilIdle()

			w.VerifyCluster()
			w.staysOut(bob, "node2", "node3")
			w.comesIn(alice, "node2", "node3")
			w.dead(stolen, former)
			if got := w.readKeys(n); session.alive() || strings.Count(got, "person:") != 1 || !strings.Contains(got, "# a line of the site\n") {
				t.Errorf("bob's session lives: %v; authorized_keys has\n%s", session.alive(), got)
			}
		})
	}
}

// TestG4SortedKeyFile: noded runs while the file is reordered.
func TestG4SortedKeyFile(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice, n := w.hire("alice"), w.FindNode("node5")
	for _, program := range []string{"sort -u", "tac", "grep -v '^#'"} {
		// A restart resets noded's count of repairs. Three of them are an error in verify.
		w.Check(w.Stop(w.Ctx, n.Name))
		w.Check(w.Start(w.Ctx, n.Name))
		w.WaitUntilIdle()
		w.Check(w.shell(n.Name, fmt.Sprintf("%s <'%[2]s' >'%[2]s.new' && mv '%[2]s.new' '%[2]s'", program, n.AuthorizedKeys())))
		w.admin(0, "gnt-cluster", "verify", "--repair")
		if r := w.admin(0, "gnt-cluster", "admin", "found"); strings.Contains(r.Stdout, "rolekey:") || strings.Count(w.readKeys(n), "person:alice") != 1 {
			t.Errorf("after %s:\n%s\n%s", program, r.Stdout, w.readKeys(n))
		}
	}
	w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "alice")
	w.staysOut(alice, "node4", "node5")
}

// TestG4OtherSpelling: a line that calls an RSA key rsa-sha2-512 is found, keeps the removal open, and is
// commented out on request.
func TestG4OtherSpelling(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	n, bob := w.FindNode("node5"), keypair{private: filepath.Join(t.TempDir(), "id")}
	w.hire("alice")
	w.Check(w.shell(n.Name, "ssh-keygen -q -t rsa -b 3072 -N '' -C otto@desk -f '"+bob.private+"'"))
	public, err := os.ReadFile(bob.private + ".pub")
	w.Check(err)
	line := strings.Replace(string(public), "ssh-rsa", "rsa-sha2-512", 1)
	w.allow(n, line)
	if r := w.admin(0, "gnt-cluster", "admin", "found"); !strings.Contains(r.Stdout, "admin add otto") {
		t.Errorf("admin found:\n%s", r.Stdout)
	}
	w.undo("gnt-cluster admin remove --yes-do-it bob")
	w.admin(0, "gnt-cluster", "admin", "add", "bob", "--ssh-key", bob.private+".pub")
	if r := w.admin(3, "gnt-cluster", "admin", "remove", "bob", "--json"); !strings.Contains(r.Stdout, `"unmanaged-line"`) {
		t.Errorf("admin remove: %+v", r)
	}
	w.wantAccepted(bob, "node4", "node5")
	w.admin(0, "gnt-cluster", "admin", "remove", "bob", "--unmanaged-too")
	w.staysOut(bob, "node4", "node5")
	before, after, found := strings.Cut(w.readKeys(n), sshkeys.DisabledPrefix+line)
	if !found {
		t.Errorf("authorized_keys has\n%s", before)
	}
	w.Check(os.WriteFile(n.AuthorizedKeys(), []byte(before+after), 0o600))
}

// TestG4SharedKeyFile: two nodes have one /root/.ssh. Verify names it, and a removal stays open on both while
// one of them lacks the map.
func TestG4SharedKeyFile(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	one, two := w.FindNode("node4"), w.FindNode("node5")
	w.hire("alice")
	dir := filepath.Dir(two.AuthorizedKeys())
	w.Check(unix.Mount(filepath.Dir(one.AuthorizedKeys()), dir, "", unix.MS_BIND, ""))
	t.Cleanup(func() {
		w.Check(unix.Unmount(dir, unix.MNT_DETACH))
		left, _ := filepath.Glob(filepath.Join(filepath.Dir(one.AuthorizedKeys()), ".authorized_keys.rolekey-*"))
		for _, mark := range left { // or it would take five minutes
			w.Check(os.Remove(mark))
		}
		w.startAll()
		w.WaitUntilIdle()
		w.admin(0, "gnt-cluster", "verify", "--repair")
	})
	bob := w.hire("bob")
	w.WaitUntil("verify names both nodes", func(context.Context) error {
		r, err := w.tryAdmin("gnt-cluster", "verify")
		if err == nil && strings.Count(r.Stdout, "is shared with node") != 2 {
			err = fmt.Errorf("verify says\n%s", r.Stdout)
		}
		return err
	})
	w.Check(w.Kill(w.Ctx, two.Name, lab.Noded))
	if r := w.admin(3, "gnt-cluster", "admin", "remove", "bob", "--json"); !strings.Contains(r.Stdout, `"shared-file"`) {
		t.Errorf("admin remove: %+v", r)
	}
	w.WantAgreement(agreement.Failure{Code: "remaining-shared-file"})
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, bob.private, two, one)))
}
