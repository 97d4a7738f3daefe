package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG11SlowSyncs delays each sync of both daemons on all voters by half a second.
func TestG11SlowSyncs(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := rested(t)
	w.noteFault()
	first := w.FindMaster()
	var voters []string
	var delays []*kit.Injection
	for _, n := range w.ListNodes() {
		if !w.readMap().Has(n.Name) {
			continue
		}
		if n.Name != first {
			voters = append(voters, n.Name)
		}
		for _, pid := range []int{n.PIDs.Noded, n.PIDs.Masterd} {
			delays = append(delays, kit.Inject(t, pid, "fsync,fdatasync:delay_exit=500000"))
		}
	}
	w.WantExit(0, first, "gnt-cluster", "master-failover", "--to", voters[0])
	w.WantExit(0, first, "gnt-cluster", "master-failover")
	w.Check(w.Kill(w.Ctx, first, lab.Masterd))
	_, took, err := w.AwaitMaster(w.Ctx, limit, first)
	w.Check(err)
	t.Logf("a master was elected after %v", took)
	w.admin(0, "gnt-node", "modify", "-C", "no", "--auto-promote", first)
	for _, d := range delays {
		d.End()
	}
	w.startAll()
	w.WaitUntilIdle()
	w.VerifyCluster()
}

// TestG11StatusWithoutMaster: after half a minute, root is told what this node sees of each voter.
func TestG11StatusWithoutMaster(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := rested(t)
	w.noteFault()
	last := w.FindMaster()
	for _, n := range w.ListOthers(last) {
		w.Check(w.Kill(w.Ctx, n.Name, lab.Masterd))
	}
	defer w.WaitUntilIdle()
	defer w.startAll()
	for _, command := range [][]string{{"gnt-cluster", "status"}, {"gnt-cluster", "verify"}} {
		w.WaitUntil("the refusal describes the voters", func(ctx context.Context) error {
			r, err := w.Sh(ctx, last, command...)
			text := r.Stdout + r.Stderr
			if !strings.Contains(text, "no master for") || !strings.Contains(text, ".example: does not answer") || r.Code == 0 {
				return errors.Join(err, errors.New(text))
			}
			t.Log(text)
			return err
		})
	}
}
