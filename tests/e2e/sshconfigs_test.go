package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/internal/testing/lab"
	"rolekey/internal/testing/suite"
	"rolekey/tests/kit"
)

// configure gives a node's sshd a configuration: lines that go before what it has,
// and lines that go behind. It is as it was after the test.
func (w *world) configure(n lab.Node, before, after string) {
	w.t.Helper()
	path := n.File("/etc/ssh/sshd_config")
	old, err := os.ReadFile(path)
	w.must(err)
	put := func(text string) {
		w.must(os.WriteFile(path, []byte(text), 0o644))
		w.reloadSSHD(n)
	}
	w.t.Cleanup(func() {
		put(string(old))
		// If the test has named another key file, noded needs a second to move the keys back.
		w.until("the master enters "+n.Name, func(ctx context.Context) error { return w.Login(ctx, w.node(w.master()), n) })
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
			master, other, n := w.node("node1"), w.node("node2"), w.node("node3")
			w.admin(0, "gnt-node", "modify", "-C", "yes", other.Name)
			w.settle()
			var from []string
			for _, c := range []lab.Node{master, other} {
				from = append(from, c.Addresses...)
			}
			w.configure(n, "PermitRootLogin no", "Match Address "+strings.Join(from, ",")+"\nPermitRootLogin yes\n"+more)
			for _, c := range []lab.Node{master, other} {
				w.until(c.Name+" gets in", func(ctx context.Context) error { return w.Login(ctx, c, n) })
			}
			w.clean()
			loot := w.rob(other.Name)
			w.admin(0, "gnt-node", "modify", "-C", "no", other.Name)
			key := t.TempDir() + "/stolen"
			w.must(os.WriteFile(key, loot.SSHKey, 0o600))
			w.must(kit.ShutOut(w.LoginWith(w.ctx, key, other, n)))
			w.must(w.Login(w.ctx, master, n))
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
			w.configure(w.node("node3"), c.line, "")
			w.wantVerify(1, c.says)
		})
	}
}

// TestMachinesCommandWithMatchLocalPort: how sshd learns the keys can be switched, whatever
// its Match lines look at.
func TestMachinesCommandWithMatchLocalPort(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.node("node3")
	w.configure(n, "", "Match LocalPort 22 LocalAddress *\nX11Forwarding no")
	for _, way := range []string{"command", "file"} {
		_, err := w.tryAdmin("gnt-cluster", "modify", "--ssh-authorize="+way) // on a busy machine it may not wait for all
		w.must(err)
		w.until("the keys are where they belong", func(context.Context) error {
			text, err := os.ReadFile(n.File("/root/.ssh/authorized_keys"))
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			if in := strings.Contains(string(text), "rolekey:"); in != (way == "file") {
				return fmt.Errorf("%s: keys in the file %v", way, in)
			}
			return nil
		})
		w.clean()
		w.must(w.Login(w.ctx, w.node("node1"), n))
	}
}
