package runbooks

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// withBackup returns a cluster with a recovery key. root's home on node1 contains a
// backup, the identity and the recovery key.
func withBackup(t *testing.T, nodes int) *world {
	t.Helper()
	w := withRecoveryKey(t, nodes, 3)
	w.makeBackup()
	return w
}

// withRecoveryKey is withBackup without the backup.
func withRecoveryKey(t *testing.T, nodes, candidates int) *world {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := startManaged(t, lab.Config{Nodes: nodes, CandidatePoolSize: candidates, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
	w.bringKeys("node1", "node1", id)
	return w
}

func (w *world) makeBackup() {
	w.T.Helper()
	w.runShell("node1", "gnt-cluster backup ~/cluster.backup --recipient $(age-keygen -y ~/age.key)")
}

// runShell runs a script that must succeed, and returns its output.
func (w *world) runShell(node, script string) string {
	w.T.Helper()
	return w.WantExit(0, node, "bash", "-ec", script).Stdout
}

// makeSpare turns a node into a machine that is in no cluster.
func (w *world) makeSpare(node string) {
	w.T.Helper()
	w.runShell("node1", "gnt-node remove "+node)
	w.runShell(node, "noded leave --yes")
	w.useEmergencyKey(node)
}

// loseCandidates replaces the machines of nodes 1 to 3 with new ones.
func (w *world) loseCandidates() {
	w.T.Helper()
	for _, n := range []string{"node3", "node2", "node1"} { // the master last: the others would elect another
		w.Check(w.Kill(w.Ctx, n, lab.All))
	}
	for _, n := range []string{"node1", "node2", "node3"} {
		w.wipe(n)
		w.Check(w.Start(w.Ctx, n))
	}
}

// awaitStoredRoster waits until a node has written the roster of its map and deleted the earlier one,
// which it does a moment after the map.
func (w *world) awaitStoredRoster(node string) {
	w.T.Helper()
	n := w.FindNode(node)
	w.await("the roster on the disk of "+node, true, func() error {
		env, err := kit.CurrentMap(n)
		w.Check(err)
		m, err := candmap.DecodeMap(env.Payload)
		w.Check(err)
		dir := filepath.Join(n.Root, "var/lib/rolekey/map")
		store := candmap.OpenFileStore(dir)
		if saved, err := store.Load(); err != nil || saved.Roster != m.Roster {
			return errors.Join(errors.New("it is not that of the newest map"), err)
		}
		roster, err := candmap.AssembleRoster(m.Roster, func(d cluster.Digest) []byte {
			doc, _ := store.Doc(d) // it then counts as missing
			return doc
		})
		if err != nil {
			return err
		}
		files, err := filepath.Glob(filepath.Join(dir, "roster", "*.json"))
		if err == nil && len(files) != len(roster.Docs()) {
			err = errors.New("documents of an earlier roster are left")
		}
		return err
	})
}

func (w *world) epoch(want uint64) {
	w.T.Helper()
	m, err := w.ReadMap(w.Ctx, "node1")
	w.Check(err)
	if m.Epoch != want {
		w.T.Errorf("epoch %d, want %d", m.Epoch, want)
	}
}

// TestAllCandidatesLost: the regular node4 still runs, and follows the restored cluster
// by itself. The recovery key was replaced after the backup, and the new one restores it.
func TestAllCandidatesLost(t *testing.T) {
	w := withBackup(t, 4)
	w.runShell("node1", "age-keygen -y ~/age.key >~/new.pub")
	w.follow("new recovery key")
	w.runShell("node1", "mv ~/new-recovery.age ~/recovery.age")
	w.loseCandidates()
	w.awaitStoredRoster("node4")
	w.follow("all candidates lost")
	w.healthy(4)
	w.epoch(2)
	w.checkUnconfirmed(false)
}

// TestG4SurvivorFoundLater: node4 joined after the backup, and is off during the restore. Only it knows
// that bob and carol were removed. The review catches bob, and node4's maps catch both.
func TestG4SurvivorFoundLater(t *testing.T) {
	w := withRecoveryKey(t, 4, 3)
	w.makeSpare("node4")
	alice, bob, carol := w.hire("alice"), w.hire("bob"), w.hire("carol")
	w.makeBackup()
	w.Check(w.do(kit.Step{Where: "admin", Command: "ssh master 'gnt-node add node4.example' | ssh node4 'noded join -'"}))
	w.runShell("node1", "gnt-cluster admin remove bob; gnt-cluster admin remove carol")
	w.Check(w.Stop(w.Ctx, "node4"))
	w.loseCandidates()

	w.restoreWithoutSurvivor()
	w.checkUnconfirmed(true)
	w.runSteps(readSteps(t, "If no node confirmed the map"), pause{"dismiss ID", w.findDismissal})
	w.checkUnconfirmed(false)
	w.Check(w.Start(w.Ctx, "node4"))
	if w.canLogIn(bob, "node1") || !w.canLogIn(carol, "node1") {
		t.Error("after the review, carol must have access, and bob none")
	}

	w.useEmergencyKey("node1", "node2", "node3")
	w.runSteps(readSteps(t, "If you find a survivor later"))
	w.follow("all candidates lost")
	w.healthy(4)
	w.checkUnconfirmed(false)
	w.opens(alice, true)
	w.opens(bob, false)
	w.opens(carol, false)
}

// restoreWithoutSurvivor follows the runbook without the parts that need node4.
func (w *world) restoreWithoutSurvivor() {
	w.T.Helper()
	w.runbook, w.moved = "all candidates lost", []string{"--maps /run/recovery/map", ""}
	w.runSteps(slices.DeleteFunc(readSteps(w.T, "Runbook: "+w.runbook), func(s kit.Step) bool {
		return s.Where == "node4" || strings.HasPrefix(s.Command, "ssh node4")
	}))
	w.moved = nil
}

// findDismissal takes the ID for the page's command from the list of remaining access.
func (w *world) findDismissal() {
	w.T.Helper()
	list := w.runShell(w.findMasterByCommand(), "gnt-cluster remaining")
	found := regexp.MustCompile(`dismiss [0-9a-f]{12}`).FindAllString(list, -1)
	if len(found) != 1 {
		w.T.Fatalf("want one entry to dismiss:\n%s", list)
	}
	w.moved = append(w.moved, "dismiss ID", found[0])
}

// checkUnconfirmed checks whether status and verify warn of a restore that no node confirmed.
func (w *world) checkUnconfirmed(want bool) {
	w.T.Helper()
	for _, command := range []string{"verify", "status"} {
		r := w.must1(w.Sh(w.Ctx, w.findMasterByCommand(), "gnt-cluster", command))
		if said := r.Stdout + r.Stderr; strings.Contains(said, "may have access again") != want {
			w.T.Errorf("%s: want a warning about the restore: %t\n%s", command, want, said)
		}
	}
}

// TestG3RestoreKeepsWhoWasRemovedOut: node4 was removed after the backup, and only node5
// knows that. So was a person whom the backup does not have.
func TestG3RestoreKeepsWhoWasRemovedOut(t *testing.T) {
	w := withBackup(t, 5)
	w.must1(w.Must(w.Ctx, 0, "node1", "bash", "-ec",
		"ssh-keygen -q -t ed25519 -N '' -f ~/guest; gnt-cluster admin add guest --ssh-key ~/guest.pub; gnt-cluster admin remove guest --yes-do-it"))
	w.await("the removal", true, func() error {
		_, err := w.Must(w.Ctx, 0, "node1", "gnt-node", "remove", "node4.example")
		return err
	})
	w.loseCandidates()
	restore := "gnt-cluster restore ~/cluster.backup --identity ~/age.key --recovery-key ~/recovery.age --node-name node1.example --yes-do-it"
	r := w.WantExit(1, "node1", "bash", "-c", restore)
	if !strings.Contains(r.Stderr, "--maps") {
		t.Errorf("refused with: %s", r.Stderr)
	}
	from, err := w.Node(w.Ctx, "node5")
	w.Check(err)
	w.await("the restore with a whole copy", true, func() error {
		maps := filepath.Join(t.TempDir(), "map")
		if out, err := exec.Command("cp", "-r", filepath.Join(from.Root, "var/lib/rolekey/map"), maps).CombinedOutput(); err != nil {
			t.Fatalf("copy maps: %v: %s", err, out)
		}
		w.Check(os.Chmod(maps, 0o700))
		_, err := w.Must(w.Ctx, 0, "node1", "bash", "-c", restore+" --maps "+maps)
		if err != nil && !strings.Contains(err.Error(), "copy it again") {
			t.Fatal(err)
		}
		return err
	})
	w.epoch(2)
	m, err := w.ReadMap(w.Ctx, "node1")
	w.Check(err)
	for _, n := range m.Nodes {
		if strings.HasPrefix(n.Name, "node4.") {
			t.Error("node4 was removed, and is back")
		}
	}
	w.await("node5 to follow", true, func() error {
		_, err := w.Must(w.Ctx, 0, "node5", "bash", "-c", "noded status | grep -q 'map: *2[.].*fresh'")
		return err
	})
	if r, err := w.Sh(w.Ctx, "node1", "gnt-cluster", "remaining", "--entries"); err != nil || !strings.Contains(r.Stdout, "person guest") {
		t.Errorf("the lost candidates may have the key of guest, but the list is:\n%s%s (%v)", r.Stdout, r.Stderr, err)
	}
}
