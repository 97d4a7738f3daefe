package jobs

import (
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
)

func TestLateMapCompletesOnlyAFinishedRoleChange(t *testing.T) {
	for _, c := range []struct {
		members  string
		reported finding.Code
		want     bool
	}{
		{`"master_candidate":true`, "promotion", true},
		{`"drained":true`, "warning", true},
		{`"master_candidate":true`, "candidate-not-ready", false},
		{`"master_candidate":false`, "cleanup-failed", false},
		{`"master_capable":false`, "warning", false},
		{`"offline":false`, "warning", false},
		{`"master_candidate":true,"addresses":["192.0.2.4"]`, "promotion", false},
	} {
		var r engine.Run
		r.RecordFindings(finding.List{{Code: c.reported}})
		request := opcode.ParseRequest([]byte(`{"OP_ID":"OP_NODE_SET_PARAMS",` + c.members + `}`))
		if got := isRoleChangeDone(&r, request); got != c.want {
			t.Errorf("%s with the finding %s: done is %t, want %t", c.members, c.reported, got, c.want)
		}
	}
}
