package state_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

const verifyOp = `{"OP_ID":"OP_CLUSTER_VERIFY"}`

var (
	strayKey = finding.List{{Code: "ENODEKEY", Severity: finding.Error, Subjects: finding.AboutNode(statetest.Name(2), ""), Text: "has a copy"}}
	leftOver = state.VerifyCoverage{
		Missed:       []cluster.NodeID{statetest.ID(3)},
		FailedLogins: []state.VerifyLogin{{From: statetest.ID(1), To: statetest.ID(2), Address: statetest.Addr(2)}},
	}
)

func newVerifyLab(t *testing.T, level int) *statetest.Lab {
	l := statetest.New(t)
	l.Add(2)
	l.Add(3)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	return l
}

// runJob submits a job with the operation op, and ends it with the update u.
func runJob(l *statetest.Lab, op string, u state.JobUpdate) int64 {
	l.TB.Helper()
	u.ID = l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(op)}, Summary: []string{"JOB"}}).JobID
	l.Do(state.KindJobUpdate, u)
	return u.ID
}

func TestLastVerifyOutlivesItsJob(t *testing.T) {
	endJob := func(op string, status state.JobStatus) func(*statetest.Lab) {
		return func(l *statetest.Lab) { runJob(l, op, state.JobUpdate{Status: status, Findings: finding.List{}}) }
	}
	for name, event := range map[string]func(*statetest.Lab){
		"archiving": func(l *statetest.Lab) { l.Do(state.KindJobArchive, state.JobArchive{IDs: []int64{1}}) },
		"the limit on jobs": func(l *statetest.Lab) {
			for l.S.Jobs[1] != nil {
				endJob(`{"OP_ID":"OP_TEST_DELAY"}`, state.JobSuccess)(l)
			}
		},
		"a verify that fails":  endJob(verifyOp, state.JobError),
		"a canceled verify":    endJob(verifyOp, state.JobCanceled),
		"a verify in progress": endJob(verifyOp, state.JobRunning),
		"a dry run":            endJob(`{"OP_ID":"OP_CLUSTER_VERIFY","dry_run":true}`, state.JobSuccess),
		"a recovery":           func(l *statetest.Lab) { l.S = mustRecover(l.TB, l.S, revival(l, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newVerifyLab(t, state.LevelLastVerify)
			id := runJob(l, verifyOp, state.JobUpdate{Status: state.JobSuccess, OpResult: []json.RawMessage{[]byte("false")}, Findings: strayKey, Coverage: &leftOver})
			want := &state.VerifyResult{Job: id, End: l.S.Jobs[id].End, Findings: strayKey, FailedLogins: leftOver.FailedLogins}
			for i := 2; i <= 3; i++ {
				n := l.S.Node(statetest.ID(i))
				want.Nodes = append(want.Nodes, state.VerifyNode{Name: n.Name, ID: n.UUID, Added: n.CTime, Missed: i == 3})
			}

			event(l)
			snapshot, err := state.EncodeSnapshot(l.S)
			if err != nil {
				t.Fatal(err)
			}
			s, err := state.DecodeSnapshot(snapshot)
			if err != nil {
				t.Fatal(err)
			}
			if got := s.FindLastVerify(); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

// TestLastVerifyNeedsItsLevel: a lower level stores nothing that the previous release would refuse. When
// the level rises, the state keeps the verify that has finished before.
func TestLastVerifyNeedsItsLevel(t *testing.T) {
	l := newVerifyLab(t, state.LevelLastVerify-1)
	found := state.JobUpdate{Status: state.JobSuccess, Findings: strayKey}
	l.Do(state.KindJobArchive, state.JobArchive{IDs: []int64{runJob(l, verifyOp, found)}})
	if got := l.S.FindLastVerify(); got != nil {
		t.Errorf("got %+v after archiving, want nothing", got)
	}

	id := runJob(l, verifyOp, found)
	if snapshot, err := state.EncodeSnapshot(l.S); err != nil || bytes.Contains(snapshot, []byte("last_verify")) {
		t.Errorf("the snapshot has a member of a higher level, or the error %v", err)
	}
	if _, err := l.Try(state.KindJobUpdate, state.JobUpdate{ID: submit(l, 1), Coverage: &leftOver}); code(err) != cluster.CodeConflict {
		t.Errorf("got %v for an update with a coverage, want a conflict", err)
	}

	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLastVerify})
	l.Do(state.KindJobArchive, state.JobArchive{IDs: []int64{id}})
	if got := l.S.FindLastVerify(); got == nil || got.Job != id || !reflect.DeepEqual(got.Findings, strayKey) {
		t.Errorf("got %+v after the level has risen, want the findings of job %d", got, id)
	}
}

func TestCoverageIsBounded(t *testing.T) {
	l := newVerifyLab(t, state.LevelLastVerify)
	for _, c := range []state.VerifyCoverage{
		{Missed: make([]cluster.NodeID, state.MaxNodes+1)},
		{FailedLogins: make([]state.VerifyLogin, state.MaxVerifyLogins+1)},
	} {
		if _, err := l.Try(state.KindJobUpdate, state.JobUpdate{ID: submit(l, 1), Coverage: &c}); code(err) != cluster.CodeTooLarge {
			t.Errorf("%d nodes and %d logins: got %v, want too_large", len(c.Missed), len(c.FailedLogins), err)
		}
	}
}
