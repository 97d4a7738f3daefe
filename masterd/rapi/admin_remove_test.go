package rapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// runRemovals commits the removal of a person as soon as its job is submitted.
func (b *bench) runRemovals() {
	b.OnSubmit = func(_ int64, op map[string]any) {
		if name, _ := op["name"].(string); op["OP_ID"] == opcode.ClusterAdmin && op["remove"] == true {
			b.Do(state.KindAdmin, state.AdminChange{Name: name})
		}
	}
}

func newBenchWithPeople(t *testing.T) *bench {
	b := newBench(t, 1)
	for i, name := range []string{"alice", "bob"} {
		a := state.Admin{Name: name}
		a.SSH = append(a.SSH, statetest.SSHKey(20+i, name))
		b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
	}
	return b
}

func TestRemovalFailsWithItsJob(t *testing.T) {
	for status, want := range map[state.JobStatus]string{state.JobError: "a hook said no", state.JobCanceled: "canceled"} {
		b := newBenchWithPeople(t)
		b.OnSubmit = func(id int64, _ map[string]any) {
			u := state.JobUpdate{ID: id, Status: status}
			if status == state.JobError {
				u.Error = &want
			}
			b.Do(state.KindJobUpdate, u)
		}
		e := b.refuse("DELETE", "/2/administrators/bob", "", http.StatusConflict)
		if s, _ := b.State(); s.Admin("bob") == nil || !strings.Contains(e.Message, want) {
			t.Errorf("%s: bob is %v after %+v", status, s.Admin("bob"), e)
		}
	}
}

func TestRemovalKeepsItsAnswers(t *testing.T) {
	b := newBenchWithPeople(t)
	b.runRemovals()
	b.refuse("DELETE", "/2/administrators/nobody", "", http.StatusNotFound)
	for jobs, query := range []string{"?dry-run=1", ""} {
		got := b.ask("DELETE", "/2/administrators/bob"+query, "")
		if s, _ := b.State(); got.status != http.StatusOK || got.text != "null\n" || len(s.Jobs) != jobs || (s.Admin("bob") == nil) != (jobs == 1) {
			t.Errorf("%q: %d %q, with %d jobs; bob is %v", query, got.status, got.text, len(s.Jobs), s.Admin("bob"))
		}
	}
}

// submitAs queues a job that a person has sent over the network.
func (b *bench) submitAs(person string) int64 {
	b.t.Helper()
	op, err := ops.ClusterRedistConf.Encode(wire.Redistribute{}, opcode.Options{RAPI: true})
	if err != nil {
		b.t.Fatal(err)
	}
	id := b.Do(state.KindJobSubmit, state.SubmitOp(op)).JobID
	b.state().Jobs[id].Actor = state.FormatCertificateActor(person) // the backend knows only one actor
	return id
}

func TestRemovalNamesCanceledJobs(t *testing.T) {
	b := newBenchWithPeople(t)
	earlier, byMaster, others, waiting := b.submitAs("bob"), b.submitAs("bob"), b.submitAs("alice"), b.submitAs("bob")
	b.Do(state.KindJobUpdate, state.JobUpdate{ID: earlier, Status: state.JobCanceled})
	var late int64
	b.OnSubmit = func(int64, map[string]any) {
		late = b.submitAs("bob")
		b.Do(state.KindJobUpdate, state.JobUpdate{ID: byMaster, Status: state.JobCanceled})
		b.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	}
	var got wire.CanceledJobs
	b.want("DELETE", "/2/administrators/bob", "", &got)
	if want := []int64{byMaster, waiting, late}; !slices.Equal(got.IDs, want) || got.Revoked != nil {
		t.Errorf("the answer is %+v, want the jobs %v", got, want)
	}
	for id, want := range map[int64]state.JobStatus{waiting: state.JobCanceled, late: state.JobCanceled, others: state.JobQueued} {
		if is := b.state().Jobs[id].Status; is != want {
			t.Errorf("job %d is %s, want %s", id, is, want)
		}
	}
}
