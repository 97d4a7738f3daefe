package runbooks

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/internal/testing/lab"
)

// withBackup returns a cluster with a recovery key. root's home on node1 contains a
// backup, the identity and the recovery key.
func withBackup(t *testing.T, nodes int) *world {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := up(t, lab.Config{Nodes: nodes, CandidatePoolSize: 3, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
	w.bringKeys("node1", "node1", id)
	w.must1(w.Must(w.ctx, 0, "node1", "bash", "-c", "gnt-cluster backup ~/cluster.backup --recipient "+id.Recipient().String()))
	return w
}

// loseCandidates replaces the machines of nodes 1 to 3 with new ones.
func (w *world) loseCandidates() {
	w.t.Helper()
	for _, n := range []string{"node3", "node2", "node1"} { // the master last: the others would elect another
		w.must(w.Kill(w.ctx, n, lab.All))
	}
	for _, n := range []string{"node1", "node2", "node3"} {
		w.wipe(n)
		w.must(w.Start(w.ctx, n))
	}
}

func (w *world) epoch(want uint64) {
	w.t.Helper()
	m, err := w.ReadMap(w.ctx, "node1")
	w.must(err)
	if m.Epoch != want {
		w.t.Errorf("epoch %d, want %d", m.Epoch, want)
	}
}

// TestAllCandidatesLost: the regular node4 still runs, and follows the restored cluster
// by itself.
func TestAllCandidatesLost(t *testing.T) {
	w := withBackup(t, 4)
	w.loseCandidates()
	w.follow("all candidates lost")
	w.healthy(4)
	w.epoch(2)
}

// TestG3RestoreKeepsWhoWasRemovedOut: node4 was removed after the backup, and only node5
// knows that. So was a person whom the backup does not have.
func TestG3RestoreKeepsWhoWasRemovedOut(t *testing.T) {
	w := withBackup(t, 5)
	w.must1(w.Must(w.ctx, 0, "node1", "bash", "-ec",
		"ssh-keygen -q -t ed25519 -N '' -f ~/guest; gnt-cluster admin add guest --ssh-key ~/guest.pub; gnt-cluster admin remove guest --yes-do-it"))
	w.await("the removal", true, func() error {
		_, err := w.Must(w.ctx, 0, "node1", "gnt-node", "remove", "node4.example")
		return err
	})
	w.loseCandidates()
	restore := "gnt-cluster restore ~/cluster.backup --identity ~/age.key --recovery-key ~/recovery.age --node-name node1.example --yes-do-it"
	r := w.must1(w.Must(w.ctx, 1, "node1", "bash", "-c", restore))
	if !strings.Contains(r.Stderr, "--maps") {
		t.Errorf("refused with: %s", r.Stderr)
	}
	from, err := w.Node(w.ctx, "node5")
	w.must(err)
	w.await("the restore with a whole copy", true, func() error {
		maps := filepath.Join(t.TempDir(), "map")
		if out, err := exec.Command("cp", "-r", filepath.Join(from.Root, "var/lib/rolekey/map"), maps).CombinedOutput(); err != nil {
			t.Fatalf("copy maps: %v: %s", err, out)
		}
		w.must(os.Chmod(maps, 0o700))
		_, err := w.Must(w.ctx, 0, "node1", "bash", "-c", restore+" --maps "+maps)
		if err != nil && !strings.Contains(err.Error(), "copy it again") {
			t.Fatal(err)
		}
		return err
	})
	w.epoch(2)
	m, err := w.ReadMap(w.ctx, "node1")
	w.must(err)
	for _, n := range m.Nodes {
		if strings.HasPrefix(n.Name, "node4.") {
			t.Error("node4 was removed, and is back")
		}
	}
	w.await("node5 to follow", true, func() error {
		_, err := w.Must(w.ctx, 0, "node5", "bash", "-c", "noded status | grep -q 'map: *2[.].*fresh'")
		return err
	})
	if r, err := w.Sh(w.ctx, "node1", "gnt-cluster", "remaining", "--entries"); err != nil || !strings.Contains(r.Stdout, "person guest") {
		t.Errorf("the lost candidates may have the key of guest, but the list is:\n%s%s (%v)", r.Stdout, r.Stderr, err)
	}
}
