package jobs

import (
	"fmt"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// checkFindings checks that the findings of a job give the exit code that release 0.3.0 derives from
// its other members.
func (w *world) checkFindings(j *state.Job) {
	w.t.Helper()
	list, stored := j.ListFindings()
	if !stored || j.Status != state.JobSuccess {
		return
	}
	open := len(j.Unreachable) > 0
	for _, kind := range []string{opcode.ResultIncomplete, opcode.ResultNotLocked, opcode.ResultRotationWaits} {
		open = open || strings.Contains(fmt.Sprintf("%s", j.OpResult), `["`+kind+`",`)
	}
	if list.LeavesOpen() != open {
		w.t.Errorf("the findings %+v contradict the results %s and the unreachable nodes %v", list, j.OpResult, j.Unreachable)
	}
}
