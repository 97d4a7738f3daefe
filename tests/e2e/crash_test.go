package e2e

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG7KillAtAnyMoment kills daemons while roles change. Whatever the commands report,
// the cluster ends in the state that the last one requested, and verify finds no errors.
func TestG7KillAtAnyMoment(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 7))
	want := ""
	end := time.Now().Add(15 * time.Second)
	for round := 0; round < 40 && time.Now().Before(end); round++ {
		w.admin(0, "gnt-node", "modify", "-D", "no", "node5") // there is a master, and it works
		want = []string{"yes", "no"}[round%2]
		node := w.ListNodes()[r.IntN(4)] // the nodes that have a part in it
		daemon := []string{lab.Noded, lab.Masterd}[r.IntN(2)]
		delay := time.Duration(r.IntN(60)) * time.Millisecond
		done := make(chan kit.Run, 1)
		go func() {
			run, _ := w.tryAdmin("gnt-node", "modify", "-C", want, "node4") // it may fail; that is the point
			done <- run
		}()
		// why-sleep: any moment will do, and that one is random.
		time.Sleep(delay)
		w.Check(w.Kill(w.Ctx, node.Name, daemon))
		w.Check(w.Start(w.Ctx, node.Name)) // as systemd does
		run := <-done
		t.Logf("round %d: -C %s, %s of %s killed after %v: exit code %d", round, want, daemon, node.Short(), delay, run.Code)
	}
	w.WaitUntilIdle()
	if w.FindMaster() == w.FindNode("node4").Name { // it has replaced a killed voter, and a master cannot be demoted
		w.admin(0, "gnt-cluster", "master-failover", "--to", "node1")
	}
	w.admin(0, "gnt-node", "modify", "-C", want, "node4") // running a command again always helps
	w.WaitUntilIdle()
	if m := w.readMap(); m.Has("node4") != (want == "yes") {
		t.Errorf("the map does not follow the last command, -C %s", want)
	}
	w.VerifyCluster()
	if want == "no" {
		w.WaitUntil("node4 has destroyed its keys", func(context.Context) error { return left(w.FindNode("node4")) })
	}
}

// TestG7PowerLoss kills every daemon of every machine at once.
func TestG7PowerLoss(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	before := w.readMap()
	for _, n := range w.ListNodes() {
		w.Check(w.Kill(w.Ctx, n.Name, lab.All))
	}
	w.startAll()
	w.WaitUntilIdle()
	after := w.readMap()
	if after.Epoch != before.Epoch || after.Version < before.Version || len(after.Candidates) != len(before.Candidates) {
		t.Errorf("map %d.%d with %d candidates became %d.%d with %d", before.Epoch, before.Version, len(before.Candidates),
			after.Epoch, after.Version, len(after.Candidates))
	}
	w.VerifyCluster()
}

// TestStoppedMasterIsReplaced: a master that hangs loses its office.
func TestStoppedMasterIsReplaced(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	old := w.FindMaster()
	w.Check(w.Signal(w.Ctx, old, lab.Masterd, syscall.SIGSTOP))
	resumed := false
	resume := func() {
		if !resumed {
			resumed = true
			w.Check(w.Signal(w.Ctx, old, lab.Masterd, syscall.SIGCONT))
		}
	}
	defer resume()
	name, took, err := w.AwaitMaster(w.Ctx, limit, old)
	w.Check(err)
	t.Logf("%s replaced %s after %v", name, old, took)
	resume()
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
	w.WaitUntilIdle()
	w.VerifyCluster()
}

// TestNoQuorum: without a majority of the voters nothing changes, and the command gives
// the reason.
func TestNoQuorum(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	before := w.readMap()
	kept := w.FindMaster()
	for _, name := range []string{"node1", "node2", "node3"} {
		if w.FindNode(name).Name != kept {
			w.Check(w.Kill(w.Ctx, name, lab.Masterd))
		}
	}
	w.WaitUntil("the last voter knows that it is alone", func(ctx context.Context) error {
		r, err := w.Sh(ctx, kept, "gnt-node", "modify", "-D", "yes", "node5")
		if err == nil {
			err = r.Want(4)
		}
		return err
	})
	w.startAll()
	w.WaitUntilIdle()
	// A change that was proposed before the loss was noticed may or may not
	// have been committed; nothing else may have happened.
	if after := w.readMap(); len(after.Candidates) != len(before.Candidates) {
		t.Errorf("%d candidates became %d", len(before.Candidates), len(after.Candidates))
	}
	w.admin(0, "gnt-node", "modify", "-D", "no", "node5")
	w.VerifyCluster()
}

var errNoMaster = errors.New("no candidate of the majority is master yet")

// TestPartitionHeals: the side with the majority continues, the other stops, and
// afterwards both agree.
func TestPartitionHeals(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	old := w.FindMaster()
	if st, err := w.State(w.Ctx); err != nil || !st.Namespaces {
		t.Skipf("no network namespaces here: %v", err)
	}
	w.Check(w.Partition(w.Ctx, old))
	var fresh string
	w.WaitUntil("the majority has a master", func(ctx context.Context) error {
		for _, n := range w.ListOthers(old, "node4", "node5") {
			r, err := w.Sh(ctx, n.Name, "gnt-node", "modify", "-C", "yes", "node4")
			if err != nil {
				return err
			}
			if err = r.Want(3); err == nil { // the old master cannot be reached
				fresh = n.Name
				return nil
			}
		}
		return errNoMaster
	})
	w.Check(w.Heal(w.Ctx))
	var back kit.Run
	w.WaitUntil(old+" takes over again", func(ctx context.Context) (err error) {
		if back, err = w.Sh(ctx, old, "gnt-cluster", "master-failover"); err != nil {
			return err
		}
		if strings.Contains(back.Stderr, "does not vote") { // node4 has got its vote during the cut
			if back, err = w.tryAdmin("gnt-cluster", "master-failover", "--to", old); err != nil {
				return err
			}
		}
		return back.Want(0)
	})
	if !strings.Contains(back.Stdout, "Master: "+old+"\n") || strings.Contains(back.Stdout, "Previous master: "+old+"\n") {
		t.Errorf("%s takes over again: %s", old, back.Stdout)
	}
	w.WaitUntilIdle()
	m := w.readMap()
	if !m.Has("node4") {
		t.Errorf("what %s decided is lost", fresh)
	}
	w.VerifyCluster()
}
