package verify

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/health"
	"rolekey/masterd/state/statetest"
)

// A node that is too old gets one error with the remedy, and counts as missed, not as answered.
func TestTooOldNodeDoesNotPass(t *testing.T) {
	for name, i := range map[string]int{"candidate": 2, "regular node": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newField(t)
				f.errs[statetest.ID(i)] = cluster.Errorf(cluster.CodeTooOld, "its noded, release 0.8.0, is too old")

				ok, rows := f.run()
				want := "  - ERROR:ENODEVERSION:node:" + string(statetest.Name(i)) + ":it is not checked: its noded, release 0.8.0, is too old"
				if ok || !slices.Equal(rows, []string{want}) {
					t.Fatalf("got the verdict %t and %q, want only %q", ok, rows, want)
				}
				got := f.report.Findings[0].Stored
				if got.Code != finding.Code(health.TooOld) || !slices.Equal(got.Remedies, health.TooOld.ListRemedies(f.node(i))) {
					t.Errorf("got %+v, want the condition and its remedy", got)
				}
				if !slices.Contains(f.report.Coverage.Missed, statetest.ID(i)) {
					t.Errorf("got the missed nodes %v, want node %d among them", f.report.Coverage.Missed, i)
				}

				f.opts = `{"ignore_errors":["ENODEVERSION"]}`
				if f.run(); !strings.Contains(f.lines[len(f.lines)-1], " 4 nodes answered") {
					t.Errorf("with the error ignored, got %q, want a summary without the node", f.lines)
				}
			})
		})
	}
}
