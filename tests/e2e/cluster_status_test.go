package e2e

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestClusterStatus: status names a dead node once, also after verify has found it, and, when it is
// back, says that verify missed it. Other nodes say how to ask the master.
func TestClusterStatus(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.dismissLeftovers()
	w.VerifyCluster()
	master, other := w.FindMaster(), w.pickOtherCandidate().Name
	w.expect(0, "All is well", master, "", "gnt-cluster", "status")
	w.expect(11, "gnt-cluster status --on-master", other, "", "gnt-cluster", "status")
	w.expect(0, "All is well", other, "", "gnt-cluster", "status", "--on-master")
	w.expect(11, "gnt-cluster status --via "+master, "node5", "", "gnt-cluster", "status")

	awaitExit := func(code int) {
		w.WaitUntil("the master has noticed it", func(ctx context.Context) error {
			_, err := w.Must(ctx, code, master, "gnt-cluster", "status")
			return err
		})
	}
	w.Check(w.Kill(w.Ctx, "node5", lab.Noded))
	awaitExit(1)
	w.admin(1, "gnt-cluster", "verify")
	r := w.expect(1, "node5.example: does not answer", master, "", "gnt-cluster", "status")
	if !strings.HasPrefix(r.Stdout, "1 problem needs attention.\n") {
		t.Errorf("one dead node is not one problem:\n%s", r.Stdout)
	}
	w.Check(w.Start(w.Ctx, "node5"))
	awaitExit(0)
	w.WaitUntilIdle()
	w.expect(0, "No problem is known, but the last verify missed node5.example.", master, "", "gnt-cluster", "status")
	w.VerifyCluster()
	w.expect(0, "All is well", master, "", "gnt-cluster", "status")
}

// dismissLeftovers dismisses what earlier tests have left of removed machines and old certificates.
func (w *world) dismissLeftovers() {
	var list struct{ Remaining []struct{ ID string } }
	w.Check(json.Unmarshal([]byte(w.admin(0, "gnt-cluster", "remaining", "--json").Stdout), &list))
	for _, e := range list.Remaining {
		w.admin(0, "gnt-cluster", "remaining", "dismiss", e.ID)
	}
}
