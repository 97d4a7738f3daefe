package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// keyed is the large cluster, whose SSH keys are handled as by default again
// when the test ends.
func keyed(t *testing.T) *world {
	w := rested(t)
	t.Cleanup(func() {
		w.startAll()
		w.WaitUntilIdle()
		w.admin(0, "gnt-cluster", "modify", "--ssh-setup=yes", "--ssh-key-mode=per-candidate", "--ssh-key-type=ed25519", "--ssh-key-storage=file")
		w.VerifyCluster()
	})
	return w
}

// underLogins makes changes while the master logs in to a normal node, without a
// pause, and fails if one login does.
func (w *world) underLogins(changes func()) {
	w.T.Helper()
	w.loginsOf(w.FindNode(w.FindMaster()), w.FindNode("node5"), changes)
}

// loginsOf is underLogins from one node to another.
func (w *world) loginsOf(from, to lab.Node, changes func()) {
	w.T.Helper()
	ctx, stop := context.WithCancel(w.Ctx)
	done := make(chan error, 1)
	logins := 0
	go func() {
		for ctx.Err() == nil {
			r, err := w.Sh(w.Ctx, from.Name, "ssh", "-v", "-o", "BatchMode=yes", to.Name, "true")
			if err == nil {
				err = r.Want(0) // which tells all that ssh says
			}
			if err != nil {
				done <- fmt.Errorf("after %d logins, at %s: %w", logins, time.Now().Format(time.StampMicro), err)
				return
			}
			logins++
		}
		done <- nil
	}()
	changes()
	stop()
	if err := <-done; err != nil {
		w.T.Errorf("a login of the master's failed: %v", err)
	}
	w.T.Logf("%d logins", logins)
	if logins == 0 {
		w.T.Error("no login was made")
	}
}

// secret returns the private key file of a node; "" if it has none.
func secret(n lab.Node) string {
	text, err := os.ReadFile(paths.Layout{Root: n.Root}.SSHKey())
	if err != nil {
		return ""
	}
	return string(text)
}

// TestKeysChangeUnderLogins: mode, type and storage change, and no login of the
// master's fails at any moment.
func TestKeysChangeUnderLogins(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := keyed(t)
	w.underLogins(func() {
		for _, flags := range []string{
			"--ssh-key-type=ecdsa", "--ssh-key-mode=shared", "--ssh-key-storage=agent", "--ssh-key-mode=per-candidate",
			"--ssh-key-storage=file",
			"--ssh-key-mode=shared --ssh-key-type=ed25519", "--ssh-key-type=rsa",
		} {
			t.Log(time.Now().Format(time.StampMicro), flags)
			w.admin(0, append([]string{"gnt-cluster", "modify"}, strings.Fields(flags)...)...)
		}
	})
	w.VerifyCluster()
	says(t, w.admin(0, "gnt-cluster", "info").Stdout, "ssh key mode: shared", "ssh_key_type: rsa", "ssh_key_bits: 3072")
	if a, b := secret(w.FindNode("node1")), secret(w.FindNode("node2")); a == "" || a != b {
		t.Error("two candidates do not hold the same key")
	}
}

// TestRenewalsUnderLogins: SSH keys are renewed again and again while all
// candidates log in without a pause. No login fails. A node makes the master wait for a
// login that is under way, but not for later ones.
func TestRenewalsUnderLogins(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := keyed(t)
	from, to := w.FindNode("node2"), w.FindNode("node5")
	slow := w.halfOpen(from, to)
	w.admin(0, "gnt-cluster", "renew-crypto", "--new-ssh-keys", "-f") // it does not wait for ever
	w.WaitUntil("node5 reports the login", func(ctx context.Context) error {
		settled, err := w.askSettled(ctx, to, rpc.SSHSettleRequest{WaitMS: 100})
		if settled {
			t.Fatal("a login that is not decided is not waited for")
		}
		return err
	})
	stop := w.keepUndecided(slow, from, to)
	w.awaitSettled(to, false)
	stop()
	w.loginsOf(w.FindNode("node1"), w.FindNode("node5"), func() {
		w.loginsOf(w.FindNode("node2"), w.FindNode("node1"), func() {
			w.loginsOf(w.FindNode("node3"), w.FindNode("node4"), w.renewKeys)
		})
	})
	w.VerifyCluster()
}

// renewKeys renews SSH keys five times in a row. Then the nodes must report that the logins
// to them are decided.
func (w *world) renewKeys() {
	w.T.Helper()
	for range 5 {
		w.admin(0, "gnt-cluster", "renew-crypto", "--new-ssh-keys", "-f")
	}
	for _, n := range w.ListNodes() {
		w.awaitSettled(n, false)
	}
}

// TestMachinesRenewalsUnderLogins does the same where each node is a machine of its
// own, while an open session goes on, and with either storage.
func TestMachinesRenewalsUnderLogins(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, candidate, n := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
	w.byDefaultAtTheEnd()
	w.modify(candidate.Name, "-C", "yes")
	w.WaitUntilIdle()
	session, err := w.Spawn(w.Ctx, lab.Cmd{Node: candidate.Name, Args: []string{"ssh", n.Name, "hostname; cat"}, Stderr: t.Output()})
	w.Check(err)
	said := bufio.NewReader(session.Stdout)
	if line, err := said.ReadString('\n'); line != n.Name+"\n" {
		t.Fatalf("a session: %q, %v", line, err)
	}
	for _, storage := range []string{"file", "agent"} {
		w.admin(0, "gnt-cluster", "modify", "--ssh-key-storage="+storage)
		w.loginsOf(master, n, func() {
			w.loginsOf(candidate, master, func() {
				w.renewKeys()
				w.awaitSettled(master, true) // only here no node sees the ssh of other tests
				w.awaitSettled(candidate, true)
			})
		})
	}
	if _, err := io.WriteString(session.Stdin, "goes on\n"); err != nil {
		t.Errorf("the session has ended: %v", err)
	} else if line, err := said.ReadString('\n'); line != "goes on\n" {
		t.Errorf("the session says %q: %v", line, err)
	}
	if code, err := session.Wait(); code != 0 || err != nil { // it ends with its input
		t.Errorf("the session: code %d, %v", code, err)
	}
	w.VerifyCluster()
}

// refused returns nil if sshd refuses the key from one node's address, whatever
// other keys that node has.
func refused(ctx context.Context, key string, from, to lab.Node) error {
	text, err := os.ReadFile(key)
	if err != nil {
		return err
	}
	signer, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return err
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from.Address)}}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(to.Address, fmt.Sprint(to.SSHPort)))
	if err != nil {
		return err
	}
	defer conn.Close()
	c, _, _, err := ssh.NewClientConn(conn, "", &ssh.ClientConfig{
		User: to.User, Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.InsecureIgnoreHostKey(), // an attacker does not ask
	})
	switch {
	case err == nil:
		return errors.Join(errors.New("the login worked"), c.Close())
	case strings.Contains(err.Error(), "unable to authenticate"):
		return nil
	}
	return err
}

// TestG4SharedKeyOfAFormerCandidate opens nothing, wherever it is tried from.
func TestG4SharedKeyOfAFormerCandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := keyed(t)
	w.admin(0, "gnt-cluster", "modify", "--ssh-key-mode=shared")
	stolen := filepath.Join(t.TempDir(), "stolen")
	for _, c := range []struct{ how, back []string }{
		{[]string{"modify", "-C", "no"}, []string{"modify", "-C", "yes"}},
		{[]string{"modify", "-O", "yes"}, []string{"modify", "-O", "no"}},
	} {
		w.admin(0, append(append([]string{"gnt-node"}, "modify", "-C", "yes"), "node4")...)
		w.Check(os.WriteFile(stolen, []byte(secret(w.FindNode("node4"))), 0o600))
		for _, from := range []string{"node4", "node2"} {
			if refused(w.Ctx, stolen, w.FindNode(from), w.FindNode("node5")) == nil {
				t.Fatalf("while node4 is a candidate its key does not work from %s", from)
			}
		}
		w.admin(0, append(append([]string{"gnt-node"}, c.how...), "node4")...)
		for _, to := range w.ListOthers("node4.example") {
			for _, from := range []string{"node4", "node2"} { // also where candidates' keys are good
				if err := refused(w.Ctx, stolen, w.FindNode(from), to); err != nil {
					t.Errorf("%v: from %s to %s: %v", c.how, from, to.Name, err)
				}
			}
		}
		w.admin(0, append(append([]string{"gnt-node"}, c.back...), "node4")...)
	}
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
	before := secret(w.FindNode("node2"))
	says(t, w.admin(0, "gnt-node", "modify", "-C", "no", "--no-rotate", "node4").Stderr, "can still log in to every node")
	if before == "" || secret(w.FindNode("node2")) != before {
		t.Error("the key was replaced all the same")
	}
}

// TestKeysInMemory: nothing private is on any disk, and a noded that is
// restarted gets a new key, the master's own too.
func TestKeysInMemory(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, mode := range []string{"per-candidate", "shared"} {
		w := keyed(t)
		w.admin(0, "gnt-cluster", "modify", "--ssh-key-storage=agent", "--ssh-key-mode="+mode)
		w.WaitUntil("no private key lies on any disk, "+mode, func(context.Context) error {
			for _, n := range w.ListNodes() {
				if secret(n) != "" {
					return fmt.Errorf("one lies on %s", n.Name)
				}
			}
			return nil
		})
		master := w.FindMaster()
		for _, name := range []string{"node2.example", "node3.example", master} {
			w.Check(w.Kill(w.Ctx, name, lab.Noded))
			w.Check(w.Start(w.Ctx, name))
			w.WaitUntil(name+" has a key again, "+mode, func(ctx context.Context) error {
				return w.Login(ctx, w.FindNode(name), w.FindNode("node5"))
			})
		}
		w.VerifyCluster()
	}
}

// TestSSHSetup: without it nothing of the cluster is in root's SSH files, and
// with it again everything is, also on a node that was away meanwhile.
func TestSSHSetup(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := keyed(t)
	w.Check(w.Kill(w.Ctx, "node3.example", lab.All))
	w.admin(3, "gnt-cluster", "modify", "--ssh-setup=no")
	w.Check(w.Start(w.Ctx, "node3.example"))
	w.WaitUntilIdle()
	w.WaitUntil("nothing is left", func(context.Context) error {
		for _, n := range w.ListNodes() {
			text, err := os.ReadFile(n.AuthorizedKeys())
			if err == nil && strings.Contains(string(text), "rolekey:") {
				return fmt.Errorf("%s still authorizes keys", n.Name)
			}
			if secret(n) != "" {
				return fmt.Errorf("a private key lies on %s", n.Name)
			}
			if _, err := os.Stat(paths.Layout{Root: n.Root}.SSHDropIn()); err == nil {
				return fmt.Errorf("the drop-in is on %s", n.Name)
			}
		}
		return nil
	})
	w.VerifyCluster()
	w.admin(0, "gnt-cluster", "renew-crypto", "--all", "--dry-run")
	w.admin(0, "gnt-cluster", "modify", "--ssh-setup=yes")
	for _, n := range w.ListOthers(w.FindMaster()) {
		w.Check(w.Login(w.Ctx, w.FindNode(w.FindMaster()), n))
	}
	w.VerifyCluster()
}
