package verify

import (
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
)

// TestClockWithinTheAllowanceIsOnlyAWarning: that node has already dropped a key whose access is about to end.
func TestClockWithinTheAllowanceIsOnlyAWarning(t *testing.T) {
	f := newField(t)
	f.admit("alice", func(*state.Admin) {})
	f.admit("bob", func(a *state.Admin) { a.Until = f.lab.Now.Add(20 * time.Second).UTC() })
	f.publish()
	f.at(4).Time, f.at(4).People = f.lab.Now.Add(25*time.Second), f.lab.S.Admins[0].SSH
	if ok, got := f.run(); !ok || !strings.Contains(strings.Join(got, "\n"), "WARNING:ENODETIME:node:node4.lab.test:") {
		t.Errorf("%t, %q", ok, got)
	}
}

// TestMasterAheadIsBlamedAlone: by its clock, another node's certificate has expired.
func TestMasterAheadIsBlamedAlone(t *testing.T) {
	f := newField(t)
	for _, i := range []int{2, 3, 4, 6} {
		f.at(i).Time = f.lab.Now.AddDate(-1, 0, 0)
	}
	f.at(4).ServerEnds = f.lab.Now
	if ok, got := f.run(); ok || len(got) != 1 || !strings.HasPrefix(got[0], "  - ERROR:ENODETIME:node:node1.lab.test:") {
		t.Errorf("%t, %q", ok, got)
	}
}
