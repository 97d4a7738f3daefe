package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestRevokedKeyIsNoEmergencyKey: node5 was installed with the keys of erin, who is removed, and of dave,
// whom it denies. When it leaves, alice must still be able to log in.
func TestRevokedKeyIsNoEmergencyKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice, dave, erin := w.hire("alice"), w.hire("dave"), w.hire("erin")
	n := w.FindNode("node5")
	var lines []string
	for _, k := range []keypair{dave, erin} {
		public, err := os.ReadFile(k.public)
		w.Check(err)
		lines = append(lines, string(public))
		w.allow(n, string(public))
	}
	w.WaitUntilIdle()
	says(t, w.admin(0, "gnt-cluster", "verify").Stdout, "only the everyday key of an administrator")
	says(t, w.admin(3, "gnt-cluster", "status").Stdout, "only an administrator's key on node5.example")

	w.admin(3, "gnt-cluster", "admin", "remove", "erin")
	w.expect(3, "", "node5", "", "noded", "deny", "dave")
	w.admin(1, "gnt-cluster", "verify")
	says(t, w.admin(1, "gnt-cluster", "status").Stdout, "Emergency key:    missing on 5 nodes\n")

	w.admin(0, "gnt-node", "remove", "node5")
	w.expect(0, erin.fingerprint, "node5", "", "noded", "leave", "--yes")
	w.comesIn(alice, "node4", "node5")

	for _, line := range lines {
		strip(t, n.AuthorizedKeys(), line, "")
	}
	w.expect(0, "", "node5", "", "noded", "leave", "--yes", "--delete-admin-keys")
	w.expect(0, "is now a node", "node5", w.token("node5.example"), "noded", "join", "-")
	w.WaitUntilIdle()
}

// TestRefusedKeyIsNoEmergencyKey follows the status and its advice for node5, which has cloud-init's line
// for the emergency key. Later, its sshd refuses some clients, so alice's key must stay when it leaves.
func TestRefusedKeyIsNoEmergencyKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice, emergency, n := w.hire("alice"), w.keypair(), w.FindNode("node5")
	public, err := os.ReadFile(emergency.public)
	w.Check(err)
	awaitStatus := func(want string) string {
		t.Helper()
		w.WaitUntil("the status says "+want, func(context.Context) error {
			r, err := w.tryAdmin("gnt-cluster", "status")
			if err == nil && !strings.Contains(r.Stdout, want) {
				err = errors.New(r.Stdout)
			}
			return err
		})
		w.WaitUntilIdle()
		return w.admin(0, "gnt-cluster", "status").Stdout
	}

	forced := `no-port-forwarding,command="echo Please login as debian" ` + string(public)
	w.allow(n, forced+string(public))
	says(t, awaitStatus("an earlier line gives the key a forced command: "+n.AuthorizedKeys()), "missing on 5 nodes\n", "delete that line")

	strip(t, n.AuthorizedKeys(), forced, "")
	awaitStatus("Emergency key:    missing on 4 nodes\n")
	w.comesIn(emergency, "node4", "node5")

	dropIn := filepath.Join(n.Root, "etc/ssh/sshd_config.d/10-hard.conf")
	w.Check(os.WriteFile(dropIn, []byte("DenyUsers *@192.0.2.7\n"), 0o644))
	says(t, awaitStatus("Emergency key:    missing on 4 nodes; unknown on node5.example\n"), "All is well")

	w.admin(0, "gnt-node", "remove", "node5")
	w.expect(0, "may refuse the login: DenyUsers ("+dropIn+":1)", "node5", "", "noded", "leave", "--yes")
	w.comesIn(alice, "node4", "node5")

	w.Check(os.Remove(dropIn))
	strip(t, n.AuthorizedKeys(), string(public), "")
	w.expect(0, "is now a node", "node5", w.token("node5.example"), "noded", "join", "-")
	w.WaitUntilIdle()
}

// TestUnusableRootKeyIsNotChecked: ssh may be able to use a default key that Rolekey cannot parse.
func TestUnusableRootKeyIsNotChecked(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	const gap = "root's own SSH keys on that machine"
	file := filepath.Join(w.FindNode("node5").Root, "root/.ssh/id_mldsa44_ed25519")
	w.Check(os.WriteFile(file, []byte("a key of a new type"), 0o600))
	w.admin(0, "gnt-cluster", "admin", "found") // it asks the nodes for their keys again
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node5")
	w.WaitUntilIdle()
	r := w.admin(0, "gnt-node", "modify", "-C", "no", "node5")
	says(t, r.Stdout+r.Stderr, gap)

	w.WaitUntilIdle()
	for _, command := range []string{"status", "remaining", "verify"} {
		says(t, w.admin(0, "gnt-cluster", command).Stdout, filepath.Base(file))
	}

	w.Check(os.Remove(file))
	if got := w.admin(0, "gnt-cluster", "verify").Stdout; strings.Contains(got, gap) {
		t.Errorf("without the file, got\n%s\nwant no gap", got)
	}
}
