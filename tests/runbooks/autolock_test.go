package runbooks

import (
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// enableAutolock gives olga a recipient key and turns autolock on. It returns the private key.
func (w *world) enableAutolock() string {
	w.T.Helper()
	private, public := w.keypair("recipient")
	w.WantExit(0, "node1", "gnt-cluster", "admin", "modify", "olga", "--recipient", public)
	w.WantExit(0, "node1", "gnt-cluster", "modify", "--autolock=yes", "--identity", private)
	w.WaitUntilIdle()
	return private
}

// cutPower switches machines off, which makes them forget their lock keys.
func (w *world) cutPower(nodes ...string) {
	w.T.Helper()
	for _, node := range nodes {
		w.Check(w.Kill(w.Ctx, node, lab.All))
		w.Check(os.RemoveAll(w.FindFile(node, "run/rolekey/lock.key")))
	}
}

// TestBrokenCandidateWithAutolock skips the copy of the key and its test, as the page says.
func TestBrokenCandidateWithAutolock(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	w.enableAutolock()
	in := w.breakIn()

	w.runbook = "candidate that was broken into"
	steps := slices.DeleteFunc(readSteps(t, "Runbook: "+w.runbook), func(s kit.Step) bool { return strings.Contains(s.Command, "copy-of-id") })
	w.runSteps(steps, pause{"noded join", func() {
		in.shutOut(w.runbook)
		w.reinstall("node3")
	}})

	w.healthy(4)
	in.check(false)
}

// TestLostMajorityWithAutolock: the lost candidates return with their disks.
func TestLostMajorityWithAutolock(t *testing.T) {
	w := withRecoveryKey(t, 4, 3)
	w.enableAutolock()
	w.cutPower("node3", "node1")

	recovery, _ := splitSteps(t, "lost majority", "--readd")
	w.runSteps(recovery)
	w.Check(w.Start(w.Ctx, "node1", "node3"))
	w.wantOutput("node2", 0, "gnt-cluster redist-conf")

	for _, node := range []string{"node1", "node3"} {
		w.Check(w.do(kit.Step{Where: "master", Command: "gnt-node promote " + node}))
	}
	w.healthy(4)
}

// TestNobodyCanUnlock: the only recipient key is lost, and the backup is encrypted to another key.
func TestNobodyCanUnlock(t *testing.T) {
	w := withRecoveryKey(t, 4, 3)
	w.Check(os.Remove(w.enableAutolock()))
	w.makeBackup()
	candidates := []string{"node3", "node2", "node1"}
	w.cutPower(candidates...)
	w.Check(w.Start(w.Ctx, candidates...))
	w.awaitStoredRoster("node4")

	w.useEmergencyKey(candidates...)
	w.follow("all candidates lost", pause{"--yes-do-it", func() { w.runSteps(readSteps(t, "If nobody can unlock")) }})

	private, public := w.keypair("next")
	w.Check(w.do(kit.Step{Where: "master", Command: "gnt-cluster admin modify olga --recipient " + public}))
	w.cutPower("node2")
	w.Check(w.Start(w.Ctx, "node2"))
	w.wantOutput("node2", 0, "gnt-cluster unlock --sealed olga | age -d -i "+private+" | gnt-cluster unlock -")
	w.healthy(4)
}
