package verify

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// releasedAsker has only the methods of Asker, and a clock.
type releasedAsker struct {
	Asker
	ClockReader
}

// An Asker that lacks methods still works, and the report says what was not checked.
func TestIncompleteAskerIsReported(t *testing.T) {
	f := newField(t)
	report, err := Run(t.Context(), releasedAsker{f, f}, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(string) {})
	if err != nil || !report.OK() || len(report.Findings) != 1 {
		t.Fatalf("%v, %+v", err, report.Findings)
	}
	if text := report.Findings[0].Text; !strings.HasSuffix(text, "about: other SSH keys of root, locks, grants, overruled maps, feature levels, remaining access, rotations") {
		t.Error(text)
	}
}
