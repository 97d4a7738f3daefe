package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// TestFailoverUnderLoad moves the master role several times while other roles change. No
// command is lost, and the last one determines the result.
func TestFailoverUnderLoad(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	ctx, cancel := context.WithCancel(w.Ctx)
	var load sync.WaitGroup
	done := make(chan error)
	load.Go(func() {
		for i := 0; ; i++ {
			err := w.changed([]string{"yes", "no"}[i%2])
			select {
			case done <- err:
			case <-ctx.Done():
				return
			}
		}
	})
	defer load.Wait()
	defer cancel()
	for round := range 6 {
		old := w.FindMaster()
		to := w.ListOthers(old, "node4", "node5")[round%2]
		w.noteHandover()
		var r kit.Run
		w.WaitUntil("the role moves to "+to.Name, func(context.Context) (err error) { // right after the last change a node may not vote yet
			r, err = w.Must(w.Ctx, 0, to.Name, "gnt-cluster", "master-failover")
			return err
		})
		t.Logf("%s to %s in %v: %s", old, to.Name, r.Took, r.Stderr)
		w.WaitUntil(to.Name+" is the master", func(ctx context.Context) error {
			if name, err := w.Master(ctx); err != nil || name != to.Name {
				return fmt.Errorf("%s is: %w", name, err)
			}
			_, err := w.Must(ctx, 0, to.Name, "gnt-cluster", "master-ping")
			return err
		})
		for range 1 + round%2 { // the changes go on, and the next handover meets another moment of one
			w.Check(<-done)
		}
	}
	cancel()
	load.Wait()
	w.admin(0, "gnt-node", "modify", "-C", "no", "node4")
	w.WaitUntilIdle()
	w.VerifyCluster()
}

// changed makes one change of a role on the current master. If the master changes during
// the command, the command asks the next one.
func (w *world) changed(candidate string) error {
	_, err := kit.Until(w.Ctx, limit, func(context.Context) error {
		r, err := w.tryAdmin("gnt-node", "modify", "-C", candidate, "node4")
		if err != nil {
			return err
		}
		return r.Want(0)
	})
	return err
}

// TestG3EvictDeposesMaster: two of three voters evict a healthy master. After that it can
// change nothing, and its key is refused everywhere.
func TestG3EvictDeposesMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	old := w.FindMaster()
	l := w.rob(old)
	order := func(to kit.Caller, codes ...string) {
		for _, at := range w.NodedOf(w.ListOthers(old)) {
			a, err := to.Call(w.Ctx, at, http.MethodPost, "/v1/key/destroy", http.Header{"Rolekey-Stamp": {"1.999999 999999"}}, []byte("{}"))
			w.Check(kit.Refused(a, err, codes...))
		}
	}
	w.noteFault()
	evictors := w.ListOthers(old, "node4", "node5")
	for _, n := range evictors {
		r, err := w.Must(w.Ctx, 0, n.Name, "gnt-cluster", "evict", old)
		w.Check(err)
		t.Logf("%s: %s%s", n.Name, r.Stdout, r.Stderr)
	}
	_, took, err := w.AwaitMaster(w.Ctx, limit, old)
	w.Check(err)
	t.Logf("another master %v after the second eviction", took)
	r, err := w.Sh(w.Ctx, old, "gnt-node", "modify", "-D", "yes", "node5")
	if w.Check(err); r.Code == 0 {
		t.Error("the evicted master has changed a role")
	}
	w.WaitUntil("the evicted one is set offline", func(ctx context.Context) error {
		name, err := w.Master(ctx)
		if err == nil && name == old {
			err = errors.New("the evicted one is master")
		}
		if err == nil {
			_, err = w.Must(ctx, 0, name, "gnt-node", "modify", "--offline=yes", "--auto-promote", old)
		}
		return err
	})
	order(l.Caller(l.Candidate), "not_in_map")
	for _, n := range evictors {
		if r, err := w.Must(w.Ctx, 0, n.Name, "gnt-cluster", "evict", "--list"); err != nil || r.Stdout != "" {
			t.Errorf("%s still refuses: %s %v", n.Name, r.Stdout, err)
		}
	}
	w.admin(0, "gnt-node", "modify", "--offline=no", old)
	w.WaitUntilIdle()
	w.VerifyCluster()
}
