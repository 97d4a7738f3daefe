package jobs

import (
	"fmt"
	"slices"
	"testing"

	"rolekey/masterd/verify"
)

func TestVerifyStoresWhatIsLeftAndWhatWasRepaired(t *testing.T) {
	for op, want := range map[string][]string{
		`{"OP_ID":"OP_CLUSTER_VERIFY"}`: {"error EX [node2.lab.test]", "error EX [node3.lab.test]"},
		repairOp:                        {"error EX [node3.lab.test]", "ok verify-repaired [node2.lab.test]", "ok verify-summary []"},
	} {
		w := newWorld(t, 4, 3)
		w.findings = []*verify.Finding{makeFault(2, "ERROR", verify.RepairNode), makeFault(3, "ERROR", verify.RepairNone)}
		stored, _ := w.finish(w.submit(op)).ListFindings()
		var got []string
		for _, f := range stored {
			got = append(got, fmt.Sprintf("%s %s %s", f.Severity, f.Code, f.ListNames("node")))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s stores %q", op, got)
		}
	}
}
