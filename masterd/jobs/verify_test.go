package jobs

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// TestVerificationIsNotBegunAnew by the next master, unless it had begun to repair.
func TestVerificationIsNotBegunAnew(t *testing.T) {
	const verifyOp = `{"OP_ID":"OP_CLUSTER_VERIFY"}`
	for name, c := range map[string]struct {
		op     string
		dieAt  string // the first of these calls
		after  bool
		status state.JobStatus
		looks  int // verifications in all, with the one after the repairs
	}{
		"before it began":    {verifyOp, "change job-update", false, state.JobSuccess, 1},
		"it had only begun":  {verifyOp, "change job-update", true, state.JobError, 0},
		"while it looked":    {verifyOp, "verify", false, state.JobError, 1},
		"repair that looked": {repairOp, "verify", true, state.JobError, 1},
		"repair under way":   {repairOp, "repair node2.lab.test", true, state.JobSuccess, 3},
		"repair with others": {repairOp, "redistribute", false, state.JobSuccess, 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 4, 3)
			w.findings = []*verify.Finding{makeFault(2, "ERROR", verify.RepairNode), makeFault(0, "ERROR", verify.RepairPush)}
			w.after = c.after
			w.onCall = func(what string) {
				if what == c.dieAt && w.dieAt < 0 {
					w.dieAt = len(w.calls) - 1
				}
			}
			id := w.submit(c.op)
			if err := w.reign(id); !errors.Is(err, errDead) {
				t.Fatalf("the master stopped: %v", err)
			}
			w.onCall, w.dieAt = nil, -1
			j := w.finish(id)
			if j.Status != c.status || j.Status == state.JobError && !strings.Contains(j.Error, "run the command again") {
				t.Errorf("job is %s: %s", j.Status, j.Error)
			}
			if looks := len(slices.DeleteFunc(slices.Clone(w.calls), func(s string) bool { return s != "verify" })); looks != c.looks {
				t.Errorf("%d verifications, want %d: %q", looks, c.looks, w.calls)
			}
		})
	}
}
