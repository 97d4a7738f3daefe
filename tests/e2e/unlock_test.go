package e2e

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesUnlock: masterd, which is not root, restarts without a person. After a reboot
// somebody unlocks it from another machine.
func TestMachinesUnlock(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := startLockable(t, 2, 2)
	master, n := w.FindNode("node1"), w.FindNode("node2")
	w.script(master.Name, `ssh-keygen -q -t ed25519 -N "" -f /root/alice
gnt-cluster admin add alice --recipient @/root/alice.pub
gnt-cluster modify --autolock=yes --identity /root/alice`)
	status := func(locked bool) func(context.Context) error {
		return func(ctx context.Context) error {
			r, err := w.Sh(ctx, n.Name, "noded", "status")
			if err == nil && (r.Code != 0 || strings.Contains(r.Stdout, "is locked") != locked || !strings.Contains(r.Stdout, "fresh")) {
				err = errors.New(r.Stdout + r.Stderr)
			}
			return err
		}
	}
	w.Check(w.Stop(w.Ctx, n.Name))
	w.Check(w.Start(w.Ctx, n.Name))
	w.WaitUntilIdle()
	w.WaitUntil("a restart needs nobody", status(false))
	w.Check(w.Stop(w.Ctx, n.Name))
	w.Check(os.Remove(n.File("/run/rolekey/lock.key"))) // as a reboot does
	w.Check(w.Start(w.Ctx, n.Name))
	w.WaitUntil("a reboot locks", status(true))
	const stranger = "ssh-keygen -q -t ed25519 -N '' -f /root/carol; ! gnt-cluster unlock node2 --identity /root/carol 2>&1"
	if out := w.script(master.Name, stranger); !strings.Contains(out, "these can: alice") {
		t.Errorf("with another key, unlock says %q; want who can unlock the node", out)
	}
	if out := w.script(master.Name, "gnt-cluster unlock node2 --identity /root/alice"); out != "node2: unlocked\n" {
		t.Errorf("unlock says %q", out)
	}
	w.WaitUntilIdle()
	w.WaitUntil("it is unlocked", status(false))
}

// startLockable starts machines of the test's own, whose candidates may lock their disks.
func startLockable(t *testing.T, nodes, candidates int) *world {
	t.Helper()
	requireCluster(t)
	dir, err := os.MkdirTemp("/dev/shm", "unlock-") // so that /run is in memory, as on a real machine
	if err != nil {
		t.Skipf("needs a file system in memory: %v", err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), 3*limit)
	t.Cleanup(cancel)
	c, err := lab.Up(ctx, lab.Config{Nodes: nodes, Isolation: lab.IsolationNetns, Dir: dir, CandidatePoolSize: candidates, MapLease: lease})
	skipWithoutMachines(t, err)
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return open(t, c.Dir())
}
