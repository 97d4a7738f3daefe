package runbooks

import (
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"rolekey/internal/testing/lab"
)

// TestNewRecoveryKey: the key that the runbook makes recovers the cluster when its
// majority is lost.
func TestNewRecoveryKey(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := up(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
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
		w.Check(w.Kill(w.Ctx, n, lab.All))
		w.wipe(n)
		w.Check(w.Start(w.Ctx, n))
	}
	w.follow("lost majority")
	w.healthy(4)
}
