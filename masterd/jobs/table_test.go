package jobs

import (
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/jobtable"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

func TestEveryJobHasOnePlan(t *testing.T) {
	var declared, bound []string
	for _, op := range ops.List() {
		declared = append(declared, op.ID)
	}
	for _, op := range jobtable.Table.Operations {
		bound = append(bound, op.ID)
	}
	if slices.Sort(bound); !slices.Equal(declared, bound) {
		t.Errorf("declared are %v, and plans have %v", declared, bound)
	}
}

// The engine skips a step that it does not know, so none that a release stores may be missing.
func TestStoredStepsHaveCode(t *testing.T) {
	for _, kind := range strings.Fields(`keys-install keys-destroy leave pool promote ssh-roll farewell lock relock close-access other-lines
		renew-ca renew-certs renew-signing renew-gossip renew-authorities renew-rapi renew-due`) {
		others := slices.DeleteFunc(slices.Clone(jobtable.Table.Steps), func(s engine.Step) bool { return string(s.Kind) == kind })
		if n := len(jobtable.Table.Steps) - len(others); n != 1 {
			t.Errorf("the table has step %s %d times", kind, n)
		}
	}
}

func TestJobsForRootAloneFailOverRAPI(t *testing.T) {
	for _, op := range ops.List() {
		if op.OverRAPI {
			continue
		}
		w := newWorld(t, 3, 2)
		before := w.State().Head().Version
		j := w.finish(w.submit(`{"OP_ID":"` + op.ID + `","node_name":"node2","rapi":true}`))
		if j.Status != state.JobError || !strings.Contains(j.Error, "root") || w.State().Head().Version != before {
			t.Errorf("%s is %s: %s", op.ID, j.Status, j.Error)
		}
	}
}

// A Cluster with the released methods alone still runs jobs, which say what they could not do.
func TestReleasedClusterSkipsNoWorkSilently(t *testing.T) {
	w := newWorld(t, 2, 1)
	for _, name := range []string{"alice", "bob"} {
		w.finish(w.submit(admin(name, `"new":true,"ssh":`+keyJSON(t, personalKey(t)))))
	}
	id := w.submit(admin("bob", `"remove":true,"kill_processes":true`))
	if err := New(struct{ Cluster }{w}, zap.NewNop()).engine.RunJob(t.Context(), w.job(id)); err != nil {
		t.Fatal(err)
	}
	j := w.job(id)
	if w.State().Admin("bob") != nil || !strings.Contains(logOf(j), "this daemon cannot make that call") || !strings.Contains(string(j.OpResult[0]), opcode.ResultIncomplete) {
		t.Errorf("job is %s with %s; log %q", j.Status, j.OpResult[0], logOf(j))
	}
}
