package runbooks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/lab"
)

// TestNewRecoveryKey: the key that the runbook makes recovers the cluster when its
// majority is lost.
func TestNewRecoveryKey(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
	w.bringKeys("node1", "node1", id)
	next, err := age.GenerateX25519Identity()
	w.Check(err)
	master, err := w.Node(w.Ctx, "node1")
	w.Check(err)
	w.Check(os.WriteFile(filepath.Join(master.Root, "root/new.pub"), []byte(next.Recipient().String()+"\n"), 0o600))
	w.follow("new recovery key")
	w.healthy(4)

	made, err := os.ReadFile(filepath.Join(master.Root, "root/new-recovery.age"))
	w.Check(err)
	survivor, err := w.Node(w.Ctx, "node2")
	w.Check(err)
	w.Check(os.WriteFile(filepath.Join(survivor.Root, "root/recovery.age"), made, 0o600))
	w.Check(os.WriteFile(filepath.Join(survivor.Root, "root/age.key"), []byte(next.String()+"\n"), 0o600))
	w.desk = "node2"
	for _, n := range []string{"node1", "node3"} {
		w.reinstall(n)
	}
	w.follow("lost majority")
	w.healthy(4)
}

// TestReplacedUnlockKey follows the advice about the recovery key.
func TestReplacedUnlockKey(t *testing.T) {
	w := withRecoveryKey(t, 1, 1)
	const advice = "gnt-cluster recovery-key new --recovery-recipient KEY --recovery-key FILE --identity FILE"
	w.runShell("node1", "gnt-cluster unlock-key new -y")
	w.expect(0, advice, "node1", "gnt-cluster", "unlock-key", "new", "-y")

	fill := strings.NewReplacer("KEY", "~/emergency.pub", "key FILE", "key ~/recovery.age", "FILE", "~/age.key")
	w.runShell("node1", fill.Replace(advice)+" --yes-do-it")
}
