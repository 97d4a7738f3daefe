package jobs

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// buggy is a cluster whose verification panics.
type buggy struct{ *world }

func (buggy) Verify(context.Context, json.RawMessage, func(string)) (verify.Report, error) {
	panic("a bug")
}

// A job that panics ends with an error. So no master resumes it, and the next job runs.
func TestPanicEndsOnlyItsJob(t *testing.T) {
	w := newWorld(t, 3, 3)
	id := w.submit(`{"OP_ID":"OP_CLUSTER_VERIFY"}`)
	if err := w.newRunner(buggy{w}).RunJob(t.Context(), w.job(id)); err != nil {
		t.Fatal(err)
	}
	if j := w.job(id); j.Status != state.JobError || !strings.Contains(j.Error, "internal error in jobs/contain_test.go") || engine.NextJob(w.State()) != nil {
		t.Errorf("the job is %s: %s", j.Status, j.Error)
	}
}
