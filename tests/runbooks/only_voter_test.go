package runbooks

import (
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
)

// TestG3HostileMasterOfTwoCandidates: the intruder's machine boots with its disk after the recovery
// and the renewal of all keys.
func TestG3HostileMasterOfTwoCandidates(t *testing.T) {
	w := withRecoveryKey(t, 4, 2)
	in := w.breakIn()
	w.switchOffMaster()
	w.follow("hostile master without other voters", pause{"noded join", func() {
		in.shutOut(w.runbook)
		w.bootFormerMaster("node2")
		w.reinstall("node1")
	}})
	w.healthy(4)
	in.check(false)
}

// TestG3HostileOnlyCandidate: the cluster is restored on the new machine node3, and then the
// intruder's machine boots with its disk.
func TestG3HostileOnlyCandidate(t *testing.T) {
	w := withRecoveryKey(t, 4, 1)
	w.makeSpare("node3")
	w.makeBackup()
	w.switchOffMaster()
	restore, _ := splitSteps(t, "all candidates lost", "--readd")
	rename := strings.NewReplacer("node1", "node3")
	for i, s := range restore {
		restore[i].Where, restore[i].Command = rename.Replace(s.Where), rename.Replace(s.Command)
	}
	w.awaitStoredRoster("node4")
	w.runSteps(restore)
	w.runbook = "hostile master without other voters"
	_, rest := splitSteps(t, w.runbook, "gnt-node remove")
	w.runSteps(rest, pause{"noded join", func() {
		w.bootFormerMaster("node3")
		w.reinstall("node1")
	}})
	w.healthy(4)
}

// bootFormerMaster starts node1 with its old disk, and checks that it gets neither a role, nor the
// state, nor access to a node.
func (w *world) bootFormerMaster(master string) {
	w.T.Helper()
	w.Check(w.Start(w.Ctx, "node1"))
	w.runShell(master, "gnt-cluster redist-conf")
	if nodes := w.runShell(master, "gnt-node list"); strings.Contains(nodes, "node1.") {
		w.T.Errorf("node1 is still a member:\n%s", nodes)
	}
	for _, node := range []string{"node2", "node3", "node4"} {
		if w.admitsFirstMaster(node) {
			w.T.Errorf("node1 can log in to %s", node)
		}
	}
	// Nobody tells node1 of its removal, so it keeps its own state.
	const readState = `gnt-cluster backup - --recipient $(age-keygen -y ~/age.key) | gnt-cluster backup --verify - --identity ~/age.key`
	w.wantOutput("node1", 0, readState, "Map: version 1.")
}

// switchOffMaster cuts the power of node1, whose key opens the other nodes until then.
func (w *world) switchOffMaster() {
	w.T.Helper()
	if !w.admitsFirstMaster("node2") {
		w.T.Fatal("the key of node1 never opened anything")
	}
	w.Check(w.Kill(w.Ctx, "node1", lab.All))
}

// admitsFirstMaster reports whether node1 can log in to a node with its own key.
func (w *world) admitsFirstMaster(node string) bool {
	w.T.Helper()
	return w.canLogInFrom("node1", filepath.Join(w.FindNode("node1").Root, "var/lib/rolekey/ssh/id"), node)
}
