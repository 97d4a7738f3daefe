package e2e

import (
	"testing"

	"rolekey/tests/harness/suite"
)

// TestG4ScopedRoot: dana logs in to the tagged node and to no other. When the command that takes the
// tag away returns, her session there has ended, and that of a colleague at the same address has not.
func TestG4ScopedRoot(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	t.Cleanup(func() {
		if r, err := w.tryAdmin("gnt-node", "modify", "--force", "--master-capable=yes", "node4"); err != nil || r.Code != 0 {
			t.Errorf("make node4 master capable again: %v %s", err, r.Stderr)
		}
	})
	w.admin(0, "gnt-node", "modify", "--master-capable=no", "node4")
	alice, dana := w.hire("alice"), w.hire("dana", "--on", "tag:scoped")
	w.staysOut(dana, "node5", "node4")

	w.admin(0, "gnt-node", "add-tags", "node4", "scoped")
	w.comesIn(dana, "node5", "node4")
	w.staysOut(dana, "node4", "node1", "node2", "node3", "node5")
	session, colleague := w.visit(dana, "node5", "node4"), w.visit(alice, "node5", "node4")
	w.VerifyCluster()

	w.admin(0, "gnt-node", "remove-tags", "node4", "scoped")
	if session.alive() {
		t.Error("dana's session goes on")
	}
	w.staysOut(dana, "node5", "node4")
	if !colleague.alive() {
		t.Error("alice's session ended")
	}
	w.Check(colleague.Stdin.Close())
	w.VerifyCluster()
}
