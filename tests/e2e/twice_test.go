package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG4OrderGivenTwice: while noded of node5 is down, every order that takes power
// away names that node, also when it is repeated, and when another master is asked.
func TestG4OrderGivenTwice(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.rest("node1", "node2", "node3", "node4") // three are left for the election below
	names := func(code int, args ...string) {
		t.Helper()
		r := w.admin(code, args...)
		if strings.Contains(r.Stderr, "node5") != (code == 3) || code == 3 && strings.Count(r.Stderr, "trust expires: 20") != 2 {
			t.Errorf("%s: code %d\n%s", strings.Join(args, " "), r.Code, r.Stderr)
		}
	}
	loser := "node3"
	if w.FindNode(w.FindMaster()).Short() == loser {
		loser = "node2"
	}
	demote := []string{"gnt-node", "modify", "-C", "no", "--auto-promote", loser}
	longer := []string{"gnt-cluster", "modify", "--map-lease", "7s"}
	w.undo("gnt-cluster modify --map-lease " + lease.String())
	w.Check(w.Kill(w.Ctx, "node5", lab.Noded))
	for range 2 {
		names(3, demote...)
		names(3, longer...)
	}
	w.voted()
	first := w.FindMaster()
	w.Check(w.Kill(w.Ctx, first, lab.Masterd))
	_, _, err := w.AwaitMaster(w.Ctx, limit, first)
	w.Check(errors.Join(err, w.Start(w.Ctx, first)))
	names(3, demote...)
	w.Check(w.Start(w.Ctx, "node5"))
	w.WaitUntil("node5 follows", func(context.Context) error {
		r, err := w.tryAdmin(demote...)
		if err == nil {
			err = r.Want(0)
		}
		return err
	})
	names(0, longer...)
	w.admin(0, "gnt-cluster", "modify", "--map-lease", lease.String())
}
