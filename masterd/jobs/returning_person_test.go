package jobs

import (
	"encoding/json"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// TestKnownPasswordDoesNotDelayAnAddition adds a removed person again, with limits that the person did not
// have. Such a job waits for the person's other remaining access.
func TestKnownPasswordDoesNotDelayAnAddition(t *testing.T) {
	w := newHoldingWorld(t, state.LevelHoldings)
	keys, err := json.Marshal(w.State().Admin("bob").SSH)
	if err != nil {
		t.Fatal(err)
	}

	w.finish(w.submit(admin("bob", `"remove":true`)))
	w.remaining = remaining.List{{
		ID: "1", Holder: makePersonHolder("bob"), Credential: remaining.Password, Reason: remaining.KnownPassword, Severity: remaining.Waiting,
	}}

	j := w.finish(w.submit(admin("bob", `"new":true,"from":["192.0.2.0/24"],"ssh":`+string(keys))))
	if j.Status != state.JobSuccess || j.Findings.LeavesOpen() || len(j.Remaining) != 1 {
		t.Errorf("the job is %s with the findings %v, want success and an advisory entry: %s", j.Status, j.Findings, j.Error)
	}
}
