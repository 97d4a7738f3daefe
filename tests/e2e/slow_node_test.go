package e2e

import (
	"io"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG4StalledDisk: the syncs of a regular node do not return.
func TestG4StalledDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.noteFault()
	alice, bob := w.hire("alice"), w.hire("bob")
	leaver, colleague := w.visit(bob, "node5", "node4"), w.visit(alice, "node5", "node4")
	stall := kit.Inject(t, w.FindNode("node4").PIDs.Noded, "fsync,fdatasync:delay_enter=600s")
	w.admin(0, "gnt-cluster", "admin", "remove", "bob", "--submit")
	_, err := io.Copy(io.Discard, leaver.lines) // until its end
	w.Check(err)
	if r := w.WantExit(1, "node4", "noded", "deny", "bob"); !strings.Contains(r.Stderr, "disk") {
		t.Errorf("noded deny does not name the disk: %s", r.Stderr)
	}
	if !colleague.alive() {
		t.Error("the colleague's session has ended")
	}
	stall.End()
	w.WaitUntilIdle()
	w.staysOut(bob, "node5", "node4")
	w.Check(colleague.Stdin.Close())
}

// TestG4EmergencyLoginSurvivesRestart: a removed person's key is also in a line that Rolekey did not write.
func TestG4EmergencyLoginSurvivesRestart(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.noteFault()
	w.hire("alice")
	bob, file := w.hire("bob"), w.FindNode("node4").AuthorizedKeys()
	line, err := os.ReadFile(bob.public)
	w.Check(err)
	w.WantExit(0, "node4", "sh", "-c", "cat "+bob.public+" >>"+file)
	defer w.WantExit(0, "node4", "sed", "-i", `\|`+strings.Fields(string(line))[1]+"|d", file)
	earlier := w.visit(bob, "node5", "node4")
	w.admin(3, "gnt-cluster", "admin", "remove", "bob")
	w.WaitUntilIdle()
	later := w.visit(bob, "node5", "node4")
	w.Check(w.Kill(w.Ctx, "node4", lab.Noded))
	w.revive(w.FindNode("node4"), lab.Noded)
	w.WaitUntilIdle()
	if earlier.alive() || !later.alive() {
		t.Errorf("open sessions: from before the removal %v, from after it %v", earlier.alive(), later.alive())
	}
	w.Check(later.Stdin.Close())
}
