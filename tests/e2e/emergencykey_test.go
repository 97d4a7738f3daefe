package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/testing/suite"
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
