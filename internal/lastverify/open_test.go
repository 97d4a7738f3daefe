package lastverify

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

func makeOpen(node int, check Check, severity finding.Severity, text string) Open {
	f := finding.Finding{Code: "ENODESSH", Severity: severity, Subjects: finding.AboutNode(fmt.Sprint("node", node), ""), Text: text}
	return Open{Check: check, Node: Member{ID: cluster.NodeID{byte(node >> 8), byte(node), 1}, Incarnation: 1}, Finding: f}
}

func TestMergeReplacesWhatIsFoundAgain(t *testing.T) {
	kept := OpenList{makeOpen(1, CheckState, finding.Error, "a"), makeOpen(2, CheckState, finding.Error, "a")}
	got, err := Merge(kept, OpenList{makeOpen(1, CheckState, finding.Warning, "a")})
	if err != nil || len(got) != 2 || got[0].Node != kept[1].Node || got[1].Finding.Severity != finding.Warning {
		t.Errorf("got %+v and %v, want the old error of node 2 and the new warning of node 1", got, err)
	}
	if got, err := Merge(nil, nil); got == nil || err != nil {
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
		var flood OpenList
		for node := range 1000 {
			flood = append(flood, makeOpen(node, CheckFiles, finding.Error, describe(node)))
		}
		flood = append(flood, makeOpen(1, CheckUnknownKey, finding.Error, "b"))

		var open OpenList
		for run := range 3 {
			var err error
			if open, err = Merge(open, flood); err != nil || open.MeasureJSON() > MaxOpenBytes {
				t.Fatalf("%s, run %d: got %d bytes and %v, want at most %d", name, run, open.MeasureJSON(), err, MaxOpenBytes)
			}
			for _, check := range []Check{CheckFiles, CheckUnknownKey} {
				if !slices.ContainsFunc(open, func(e Open) bool { return e.Check == check && e.Finding.Severity == finding.Error }) {
					t.Errorf("%s, run %d: no error of the check %s is left", name, run, check)
				}
			}
		}
	}
}
