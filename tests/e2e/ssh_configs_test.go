package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// configure gives a node's sshd a configuration: lines that go before what it has,
// and lines that go behind. It is as it was after the test.
func (w *world) configure(n lab.Node, before, after string) {
	w.T.Helper()
	path := n.File("/etc/ssh/sshd_config")
	old, err := os.ReadFile(path)
	w.Check(err)
	put := func(text string) {
		w.Check(os.WriteFile(path, []byte(text), 0o644))
		w.reloadSSHD(n)
	}
	w.T.Cleanup(func() {
		put(string(old))
		// If the test has named another key file, noded needs a second to move the keys back.
		w.WaitUntil("the master enters "+n.Name, func(ctx context.Context) error { return w.Login(ctx, w.FindNode(w.FindMaster()), n) })
	})
	put(before + "\n" + string(old) + "\n" + after + "\n")
}

// TestMachinesSSHDThatKnowsTheCandidates: where sshd_config treats the candidates
// otherwise than the rest, they get in, former ones do not, and verify is content.
func TestMachinesSSHDThatKnowsTheCandidates(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, more := range []string{"", "AuthorizedKeysFile /etc/ssh/keys_of_candidates"} {
		t.Run(more, func(t *testing.T) {
			suite.KeepInCI(t, more != "")
			w := machines(t)
			master, other, n := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
			w.admin(0, "gnt-node", "modify", "-C", "yes", other.Name)
			w.WaitUntilIdle()
			var from []string
			for _, c := range []lab.Node{master, other} {
				from = append(from, c.Addresses...)
			}
			w.configure(n, "PermitRootLogin no", "Match Address "+strings.Join(from, ",")+"\nPermitRootLogin yes\n"+more)
			for _, c := range []lab.Node{master, other} {
				w.WaitUntil(c.Name+" gets in", func(ctx context.Context) error { return w.Login(ctx, c, n) })
			}
			w.VerifyCluster()
			loot := w.rob(other.Name)
			w.admin(0, "gnt-node", "modify", "-C", "no", other.Name)
			key := t.TempDir() + "/stolen"
			w.Check(os.WriteFile(key, loot.SSHKey, 0o600))
			w.Check(kit.ShutOut(w.LoginWith(w.Ctx, key, other, n)))
			w.Check(w.Login(w.Ctx, master, n))
		})
	}
}

// TestMachinesVerifyNamesTheLine: of a setting that keeps root out.
func TestMachinesVerifyNamesTheLine(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, c := range []struct{ line, says string }{
		{"AllowUsers deploy", "its configuration says AllowUsers deploy (/etc/ssh/sshd_config:1)"},
		{"AuthenticationMethods publickey,publickey", "AuthenticationMethods publickey,publickey (/etc/ssh/sshd_config:1)"},
	} {
		t.Run(c.line, func(t *testing.T) {
			w := machines(t)
			w.configure(w.FindNode("node3"), c.line, "")
			w.wantVerify(1, c.says)
		})
	}
}

// TestMachinesCommandWithMatchLocalPort: how sshd learns the keys can be switched, whatever
// its Match lines look at.
func TestMachinesCommandWithMatchLocalPort(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node3")
	w.configure(n, "", "Match LocalPort 22 LocalAddress *\nX11Forwarding no")
	for _, way := range []string{"command", "file"} {
		w.admin(0, "gnt-cluster", "modify", "--ssh-authorize="+way)
		w.WaitUntil("the keys are where they belong", func(context.Context) error {
			text, err := os.ReadFile(n.File("/root/.ssh/authorized_keys"))
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			if in := strings.Contains(string(text), "rolekey:"); in != (way == "file") {
				return fmt.Errorf("%s: keys in the file %v", way, in)
			}
			return nil
		})
		w.VerifyCluster()
		w.Check(w.Login(w.Ctx, w.FindNode("node1"), n))
	}
}
