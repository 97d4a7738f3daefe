package redact

import (
	"encoding/json"
	"strings"
	"testing"

	"rolekey/masterd/state"
)

// TestHidePersonInRenewal: a reader sees that a renewal is incomplete, but not because of whom, also if the
// state has forgotten the name.
func TestHidePersonInRenewal(t *testing.T) {
	shown := Filter{}.HideInJob(&state.Job{
		Ops: []json.RawMessage{json.RawMessage(`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO"}`)}, OpStatus: []state.JobStatus{state.JobSuccess},
		OpResult: []json.RawMessage{json.RawMessage(`[["incomplete","node2"],["incomplete","person carol"]]`)},
		Log:      [][]state.LogEntry{{{Text: " - WARNING: Access of person carol was revoked during this renewal"}}},
	})
	if want := `[["incomplete","node2"],["incomplete","person ` + Hidden + `"]]`; string(shown.OpResult[0]) != want {
		t.Errorf("the result is %s", shown.OpResult[0])
	}
	if line := shown.Log[0][0].Text; strings.Contains(line, "carol") {
		t.Errorf("the log has %q", line)
	}
}
