package runbooks

import (
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/lab"
)

// TestLostMajority: two of three voters are gone with their disks.
func TestLostMajority(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
	w.bringKeys("node1", "node2", id)
	for _, n := range []string{"node1", "node3"} {
		w.reinstall(n)
	}
	w.follow("lost majority")
	w.healthy(4)
	m, err := w.ReadMap(w.Ctx, "node2")
	w.Check(err)
	if m.Epoch != 2 {
		t.Errorf("epoch %d", m.Epoch)
	}
}

// TestLostDiskOfAVoter: the machine comes back empty.
func TestLostDiskOfAVoter(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	w.reinstall("node3")
	w.follow("lost disk of a voter")
	w.healthy(4)
}

// bringKeys does what the runbook asks the administrator to bring: the file that
// init wrote on one node, and the identity that opens it, in root's home on another.
// That stands for the workstation.
func (w *world) bringKeys(from, to string, id *age.X25519Identity) {
	w.T.Helper()
	needPrograms(w.T, "age")
	w.desk = to
	source, err := w.Node(w.Ctx, from)
	w.Check(err)
	target, err := w.Node(w.Ctx, to)
	w.Check(err)
	files, err := filepath.Glob(filepath.Join(source.Root, "var/lib/rolekey/recovery-*.age"))
	w.Check(err)
	if len(files) != 1 {
		w.T.Fatalf("recovery files: %v", files)
	}
	text, err := os.ReadFile(files[0])
	w.Check(err)
	w.Check(os.WriteFile(filepath.Join(target.Root, "root/recovery.age"), text, 0o600))
	w.Check(os.WriteFile(filepath.Join(target.Root, "root/age.key"), []byte(id.String()+"\n"), 0o600))
}
