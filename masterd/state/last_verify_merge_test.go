package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

func makeOpen(node int, check VerifyCheck, severity finding.Severity, text string) OpenFinding {
	f := finding.Finding{Code: "ENODESSH", Severity: severity, Subjects: finding.AboutNode(fmt.Sprint("node", node), ""), Text: text}
	return OpenFinding{Check: check, Node: VerifyMember{ID: cluster.NodeID{byte(node >> 8), byte(node), 1}, Incarnation: 1}, Finding: f}
}

func TestMergeReplacesWhatIsFoundAgain(t *testing.T) {
	kept := OpenFindings{makeOpen(1, CheckState, finding.Error, "a"), makeOpen(2, CheckState, finding.Error, "a")}
	got, err := MergeOpenFindings(kept, OpenFindings{makeOpen(1, CheckState, finding.Warning, "a")})
	if err != nil || len(got) != 2 || got[0].Node != kept[1].Node || got[1].Finding.Severity != finding.Warning {
		t.Errorf("got %+v and %v, want the old error of node 2 and the new warning of node 1", got, err)
	}
	if got, err := MergeOpenFindings(nil, nil); got == nil || err != nil {
		t.Errorf("got %v and %v without findings, want an empty list", got, err)
	}
}

// TestFloodHidesNoCheck: however many findings there are, the list fits, and keeps each check's severity.
func TestFloodHidesNoCheck(t *testing.T) {
	for name, describe := range map[string]func(node int) string{
		"one cause":   func(int) string { return "a" },
		"many causes": func(node int) string { return fmt.Sprint(node) },
		"long causes": func(node int) string { return fmt.Sprint(node, strings.Repeat("<", 900)) },
	} {
		var flood OpenFindings
		for node := range 1000 {
			flood = append(flood, makeOpen(node, CheckFiles, finding.Error, describe(node)))
		}
		flood = append(flood, makeOpen(1, CheckUnknownKey, finding.Error, "b"))

		var open OpenFindings
		for run := range 3 {
			var err error
			if open, err = MergeOpenFindings(open, flood); err != nil || open.MeasureJSON() > MaxOpenFindingBytes {
				t.Fatalf("%s, run %d: got %d bytes and %v, want at most %d", name, run, open.MeasureJSON(), err, MaxOpenFindingBytes)
			}
			for _, check := range []VerifyCheck{CheckFiles, CheckUnknownKey} {
				if !slices.ContainsFunc(open, func(e OpenFinding) bool { return e.Check == check && e.Finding.Severity == finding.Error }) {
					t.Errorf("%s, run %d: no error of the check %s is left", name, run, check)
				}
			}
		}
	}
}
