package health

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state/statetest"
)

func TestAwaitedConfirmationIsWorkInProgress(t *testing.T) {
	awaited := remaining.Entry{
		Holder:     remaining.Holder{Kind: remaining.Person, Name: "bob"},
		Credential: remaining.SSHKey,
		Node:       statetest.Name(2),
		Reason:     remaining.Unreachable,
		Severity:   remaining.Open,
		Detail:     "it has not answered yet",
		Remedy:     "restart noded",
		IsAwaited:  true,
	}
	overdue := awaited
	overdue.Node = statetest.Name(3)
	overdue.IsAwaited = false
	sharedKey := remaining.Entry{Reason: remaining.KnownSharedKey, Severity: remaining.Listed}

	for name, tc := range map[string]struct {
		entries  remaining.List
		level    finding.Severity
		headline string
	}{
		"alone":               {remaining.List{awaited}, finding.Busy, "A change is in progress"},
		"with an overdue one": {remaining.List{awaited, overdue}, finding.Error, "1 problem needs attention."},
		"with a shared key":   {remaining.List{awaited, sharedKey}, finding.Warning, "1 problem needs attention."},
	} {
		w := newWorld(t)
		w.Remaining = tc.entries
		whole, public := JudgeCluster(Assess(w.Facts))

		for _, v := range []Verdict{whole, public} {
			if v.Level != tc.level || !strings.HasPrefix(v.Headline, tc.headline) || len(v.Findings) != len(tc.entries) {
				t.Fatalf("%s: got %+v, want %s, %q and a finding for each entry", name, v, tc.level, tc.headline)
			}

			f := v.Findings[len(v.Findings)-1]
			text := fmt.Sprint(f)
			if f.Severity != finding.Busy || strings.Contains(text, "answer") || strings.Contains(text, "restart") {
				t.Errorf("%s: the awaited entry reads as a fault: %s", name, text)
			}
		}
		if text := fmt.Sprint(public.Findings); strings.Contains(text, "bob") {
			t.Errorf("%s: readers see the person: %s", name, text)
		}
	}
}
