package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// modify changes the flags of a node.
func (w *world) modify(node string, flags ...string) {
	w.T.Helper()
	w.admin(0, append(append([]string{"gnt-node", "modify"}, flags...), node)...)
}

// TestG4MachinesWaysOut: by whatever way a machine loses the role, the key that it
// had opens nothing at once, nor when the machine is back.
func TestG4MachinesWaysOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node2")
	add := func(flags ...string) {
		w.expect(0, "is now a node", n.Name, w.token(append(flags, n.Name)...), "noded", "join", "-")
	}
	loseDisk := func() {
		w.Check(w.Stop(w.Ctx, n.Name))
		for _, dir := range []string{"node", "map", "ssh", "masterd"} {
			w.Check(clearFolder(n.File("/var/lib/rolekey/" + dir)))
		}
		w.Check(clearFolder(n.File("/root/.ssh")))
		w.Check(w.Start(w.Ctx, n.Name))
	}
	for _, c := range []struct {
		how       string
		out, back func()
	}{
		{"demoted", func() { w.modify(n.Name, "-C", "no") }, nil},
		{"drained", func() { w.modify(n.Name, "-D", "yes") }, func() { w.modify(n.Name, "-D", "no") }},
		{"set offline", func() { w.modify(n.Name, "-O", "yes") }, func() { w.modify(n.Name, "-O", "no") }},
		{"set offline while it was dead", func() {
			w.Check(w.Kill(w.Ctx, n.Name, lab.All))
			w.modify(n.Name, "-O", "yes")
			w.Check(w.Start(w.Ctx, n.Name)) // it knows nothing of it
		}, func() { w.modify(n.Name, "-O", "no") }},
		{"removed", func() { w.admin(0, "gnt-node", "remove", n.Name) }, func() {
			w.expect(0, "", n.Name, "", "noded", "leave", "--yes")
			add()
		}},
		{"added again as a normal node", func() { w.modify(n.Name, "-C", "no"); loseDisk() }, func() { add("--readd") }},
		{"added again as a candidate", func() { loseDisk(); w.token("--readd", n.Name) }, func() { add("--readd") }},
	} {
		t.Run(strings.ReplaceAll(c.how, " ", "-"), func(t *testing.T) {
			suite.KeepInCI(t, slices.Contains([]string{"demoted", "set offline while it was dead", "removed"}, c.how))
			*w = *machines(t)
			w.modify(n.Name, "-C", "yes")
			w.WaitUntilIdle()
			loot := w.rob(n.Name).SSHKey
			w.Check(w.tryStolen(loot, n, w.FindNode("node3")))
			c.out()
			w.dead(loot, n)
			if c.back != nil {
				c.back()
			}
			w.WaitUntilIdle()
			w.dead(loot, n)
			w.Check(w.logins(w.FindNode("node1"), n, nil))
			w.rest("node1")
			w.Check(w.logins(n, w.FindNode("node3"), kit.ShutOut))
		})
	}
	w = machines(t)
	w.VerifyCluster()
}

// dead checks that a key opens no other node from where it was good.
func (w *world) dead(key []byte, from lab.Node) {
	w.T.Helper()
	for _, to := range w.ListOthers(from.Name) {
		if err := kit.ShutOut(w.tryStolen(key, from, to)); err != nil {
			w.T.Errorf("the key that %s had, on %s: %v", from.Short(), to.Short(), err)
		}
	}
}

// tryStolen tries one key and no other, by whatever family.
func (w *world) tryStolen(key []byte, from, to lab.Node) error {
	const path = "/tmp/stolen"
	var all error
	for _, address := range to.Addresses {
		w.Check(os.WriteFile(from.File(path), key, 0o600))
		r, err := w.Sh(w.Ctx, from.Name, "ssh", "-F", "/dev/null", "-i", path, "-o", "IdentitiesOnly=yes", "-o", "IdentityAgent=none", "-o", "BatchMode=yes",
			"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "ConnectTimeout=5", "-p", fmt.Sprint(to.SSHPort), "root@"+address, "true")
		w.Check(errors.Join(err, os.Remove(from.File(path)))) // verify finds copies
		if r.Code != 0 {
			all = errors.Join(all, errors.New(r.Stderr))
		} else if all != nil {
			return fmt.Errorf("by %s alone it opens", address)
		}
	}
	return all
}

// TestMachinesTwoAtOnce: two promotions at the same time, and two demotions; the
// second map forgets nothing of the first.
func TestMachinesTwoAtOnce(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	a, b := w.FindNode("node2"), w.FindNode("node3")
	for _, c := range []struct {
		a, b  string
		judge [2]func(error) error // of logins from a, and from b
	}{
		{"yes", "yes", [2]func(error) error{nil, nil}},
		{"no", "no", [2]func(error) error{kit.ShutOut, kit.ShutOut}},
		{"yes", "no", [2]func(error) error{nil, kit.ShutOut}},
		{"no", "yes", [2]func(error) error{kit.ShutOut, nil}},
		{"no", "no", [2]func(error) error{kit.ShutOut, kit.ShutOut}},
	} {
		var g errgroup.Group
		for node, want := range map[string]string{a.Name: c.a, b.Name: c.b} {
			g.Go(func() error {
				r, err := w.tryAdmin("gnt-node", "modify", "-C", want, node)
				if err == nil {
					err = r.Want(0)
				}
				return err
			})
		}
		w.Check(g.Wait())
		for i, pair := range [][2]lab.Node{{a, b}, {b, a}} {
			if err := errors.Join(w.logins(pair[0], pair[1], c.judge[i]), w.logins(pair[0], w.FindNode("node1"), c.judge[i])); err != nil {
				t.Errorf("%s and %s: %v", c.a, c.b, err)
			}
		}
	}
	w.WaitUntilIdle()
	w.VerifyCluster()
}

// TestG4MachinesExpire: noded of a node is dead, and sshd itself refuses the
// cluster's keys after the expiry, and not before. The administrator's own opens.
// It takes a minute, which is the shortest lease.
func TestG4MachinesExpire(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, n := w.FindNode("node1"), w.FindNode("node3")
	own := w.authorizeOwn(n)
	w.admin(0, "gnt-cluster", "modify", "--ssh-lease=1m")
	w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
	until := w.expiry(n)
	t.Cleanup(func() {
		w.startAll()
		w.WaitUntilIdle()
		w.admin(0, "gnt-cluster", "modify", "--ssh-lease=24h")
		w.VerifyCluster()
	})
	if left := time.Until(until); left <= 0 || left > time.Minute+time.Second {
		t.Fatalf("the expiry is %s from now", left)
	}
	logins := 0
	_, err := kit.Until(w.Ctx, 2*limit, func(ctx context.Context) error {
		err := w.Login(ctx, master, n)
		if err == nil {
			logins++
			return errors.New("the master's key opens it")
		}
		if time.Now().Before(until) { // sshd may read its clock at any moment of the login
			t.Errorf("refused %s before the expiry: %v", time.Until(until), err)
		}
		return kit.ShutOut(err)
	})
	w.Check(err)
	if logins == 0 {
		t.Error("the master's key opened nothing")
	}
	w.Check(w.LoginWith(w.Ctx, own, master, n))
	w.Check(w.Start(w.Ctx, n.Name))
	w.WaitUntil("the master enters again", func(ctx context.Context) error { return w.Login(ctx, master, n) })
}

// expiry reads until when sshd honours the keys of the cluster.
func (w *world) expiry(n lab.Node) time.Time {
	w.T.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	w.Check(err)
	_, rest, _ := strings.Cut(string(text), `expiry-time="`)
	value, _, _ := strings.Cut(rest, `"`)
	zone := time.Local
	if strings.HasSuffix(value, "Z") {
		zone = time.UTC
	}
	at, err := time.ParseInLocation("20060102150405", strings.TrimSuffix(value, "Z"), zone)
	w.Check(err)
	return at
}

// authorizeOwn gives the administrator a key of his own on a node, and returns
// the private half.
func (w *world) authorizeOwn(n lab.Node) string {
	w.T.Helper()
	own := filepath.Join(w.T.TempDir(), "own")
	w.Check(kit.NewSSHKey(own))
	text, err := os.ReadFile(own)
	w.Check(err)
	key, err := ssh.ParsePrivateKey(text)
	w.Check(err)
	line := "# the administrator's\n" + string(ssh.MarshalAuthorizedKey(key.PublicKey()))
	r, err := w.Feed(w.Ctx, n.Name, line, "sh", "-c", `umask 077; mkdir -p "$ROLEKEY_ROOT/root/.ssh"; cat >>"$ROLEKEY_ROOT/root/.ssh/authorized_keys"`)
	w.Check(err)
	w.Check(r.Want(0))
	return own
}
