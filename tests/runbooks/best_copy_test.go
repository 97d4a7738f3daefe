package runbooks

import (
	"os"
	"testing"

	"rolekey/tests/harness/lab"
)

// TestBackupIsTheBestCopy: the only candidate loses raft.db, makes a backup, and restarts.
func TestBackupIsTheBestCopy(t *testing.T) {
	w := withRecoveryKey(t, 4, 1)
	w.runShell("node1", "echo value | gnt-cluster secret set newest")
	w.Check(os.Remove(w.FindFile("node1", "var/lib/rolekey/masterd/raft.db")))
	w.makeBackup()
	w.Check(w.Kill(w.Ctx, "node1", lab.All))
	w.Check(w.Start(w.Ctx, "node1"))

	advice := []string{"last known change on this disk: 2", "last backup recorded here: 2", "which is newer than this disk", "erases this copy"}
	w.wantOutput("node1", 0, "! gnt-cluster status", advice...)
	w.wantOutput("node1", 0, "gnt-cluster recover --dry-run", advice...)

	w.awaitStoredRoster("node4")
	w.useEmergencyKey("node1")
	restore, _ := splitSteps(t, "all candidates lost", "--readd")
	w.runSteps(restore, pause{"--yes-do-it", func() { w.runSteps(readSteps(t, "If a backup is the best copy")) }})
	w.wantOutput("node1", 0, "gnt-cluster secret list", "newest")
}
