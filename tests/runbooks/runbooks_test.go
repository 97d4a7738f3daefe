package runbooks

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
)

// TestLostMaster: the machine of the master dies, and returns with an empty disk.
func TestLostMaster(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	w.reinstall("node1")
	w.follow("lost master")
	w.healthy(4)
}

// TestPowerLoss lasts longer than the lease.
func TestPowerLoss(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, MapLease: 2 * time.Second})
	for _, n := range []string{"node1", "node2", "node3", "node4"} {
		w.Check(w.Kill(w.Ctx, n, lab.All))
	}
	<-time.After(3 * time.Second) // nothing else tells that a lease is over where nobody lives
	for _, n := range []string{"node4", "node2", "node1", "node3"} {
		w.Check(w.Start(w.Ctx, n))
	}
	w.follow("whole-cluster power loss")
	w.healthy(4)
}

// TestRestoredSnapshot restores an old copy of a voter's disk.
func TestRestoredSnapshot(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	w.Check(w.Stop(w.Ctx, "node3"))
	restore := w.snapshot("node3")
	w.Check(w.Start(w.Ctx, "node3"))
	// Without node2, nothing comes into force without a vote and a signature of node3.
	w.Check(w.Stop(w.Ctx, "node2"))
	for _, on := range []string{"yes", "no"} {
		w.await("a change", true, func() error {
			_, err := w.Must(w.Ctx, 3, "node1", "gnt-node", "modify", "-D", on, "node4")
			return err
		})
	}
	w.Check(w.Start(w.Ctx, "node2"))
	w.Check(w.Stop(w.Ctx, "node3"))
	restore()
	if err := w.Start(w.Ctx, "node3"); err != nil { // masterd ends when it finds out
		t.Logf("start: %v", err)
	}
	w.await("the refusal of the copy", true, func() error { return w.logs("node3", lab.Masterd, "restored or cloned copy") })
	w.follow("restored VM snapshot")
	w.healthy(4)
}

// TestHostileMaster deposes a healthy master that the administrator no longer trusts.
func TestHostileMaster(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	in := w.breakIn()
	w.follow("hostile master", pause{"noded join", func() {
		in.shutOut(w.runbook)
		w.reinstall("node1")
	}})
	w.healthy(4)
	in.check(false)
}

// reinstall replaces a running machine with a new one of that name.
func (w *world) reinstall(node string) {
	w.T.Helper()
	w.cutPower(node)
	w.wipe(node)
	w.Check(w.Start(w.Ctx, node))
}

// wipe removes all state of Rolekey from a node, as a new disk would. If the test has an operator,
// it installs that person's emergency key.
func (w *world) wipe(node string) {
	w.T.Helper()
	n, err := w.Node(w.Ctx, node)
	w.Check(err)
	for _, dir := range []string{"node", "map", "ssh", "masterd"} {
		w.Check(emptied(filepath.Join(n.Root, "var/lib/rolekey", dir)))
	}
	w.Check(emptied(filepath.Join(n.Root, "root/.ssh")))

	if w.operator != nil {
		w.appendKey(n, "emergency")
		w.useEmergencyKey(node)
	}
}

// emptied removes the content of a folder, but keeps the folder and its owner.
func emptied(dir string) error {
	list, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range list {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// snapshot copies the state of a node that does not run, and returns what puts
// it back.
func (w *world) snapshot(node string) (restore func()) {
	w.T.Helper()
	n, err := w.Node(w.Ctx, node)
	w.Check(err)
	state, copied := filepath.Join(n.Root, "var/lib/rolekey"), w.T.TempDir()
	w.copyState(state, copied)
	return func() {
		w.Check(emptied(state))
		w.copyState(copied, state)
	}
}

// copyState copies what is in a folder, with owners and modes.
func (w *world) copyState(from, to string) {
	w.T.Helper()
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		w.T.Fatalf("copy state: %v: %s", err, out)
	}
}

// logs reports whether a daemon's log says something.
func (w *world) logs(node, daemon, says string) error {
	n, err := w.Node(w.Ctx, node)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(n.Log(daemon))
	if err == nil && !strings.Contains(string(text), says) {
		err = errors.New("the log of " + daemon + " on " + node + " does not say: " + says)
	}
	return err
}
