package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// labMaster commits to a state in memory. No test here calls its other methods.
type labMaster struct {
	Master
	lab *statetest.Lab
	mu  sync.Mutex
}

func (m *labMaster) Watch() <-chan struct{} { return nil }

func (m *labMaster) Now() time.Time { return m.lab.Now }

func (m *labMaster) Republish(context.Context) (Propagation, error) { return Propagation{}, nil }

func (m *labMaster) State() *state.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lab.S
}

func (m *labMaster) Change(_ context.Context, kind string, body any, _, _ string) (Propagation, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.lab.Try(kind, body)
	return Propagation{}, err
}

const newOp = `{"OP_ID":"OP_NEW"}`

func submitAtLevel(t *testing.T, level int, op string) *labMaster {
	lab, g := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}, statetest.Genesis()
	g.FeatureLevel = level
	lab.Do(state.KindGenesis, g)
	lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(op)}, Summary: []string{"test"}})
	return &labMaster{lab: lab}
}

// runJob runs the job with a plan, a commit and a step, and returns it as a snapshot has it.
func (m *labMaster) runJob(ctx context.Context, t *testing.T, plan, step func(*Run)) *state.Job {
	t.Helper()
	j := m.State().Jobs[1]
	declared := &ops.Job[ops.NoRequest]{Info: ops.Info{ID: opcode.ID(j.Ops[0])}}
	table := &Table{
		Operations: []Operation{Bind(declared, func(ctx context.Context, r *Run, _ ops.NoRequest) (json.RawMessage, error) {
			if plan(r); r.outdated {
				return nil, state.ErrOutdated
			}
			return r.Commit(ctx, r.NewCheckpoint("step"), UpdateOnly)
		})},
		Steps: []Step{{Kind: "step", Run: func(_ context.Context, r *Run, _ *Checkpoint) error {
			step(r)
			return nil
		}}},
		CheckOptions:  func(*Run) error { return nil },
		WarnOfCommand: func(*Run, func() (string, any)) {},
		AwaitServices: func(context.Context, *Run, error) {},
		Scan:          func(context.Context, *Run) {},
		RecordAccess:  func(context.Context, *Run) error { return nil },
	}
	if err := New(m, table, zap.NewNop()).RunJob(ctx, j); !errors.Is(err, ctx.Err()) {
		t.Fatal(err)
	}
	snapshot, err := state.EncodeSnapshot(m.State())
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.DecodeSnapshot(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	return s.Jobs[1]
}

func reportNothing(*Run) {}

func reportOn(node string) func(*Run) {
	return func(r *Run) {
		r.Report(finding.Finding{Code: "new-kind", Subjects: finding.AboutNode(node, ""), Text: "not done"})
	}
}

func wantEnd(t *testing.T, j *state.Job, result string, findings, lines int) {
	t.Helper()
	if got := string(j.OpResult[0]); got != result {
		t.Errorf("result %s, want %s; error %q", got, result, j.Error)
	}
	list, stored := j.ListFindings()
	if len(list) != findings || stored != (findings > 0) {
		t.Errorf("findings %+v (stored: %v), want %d", list, stored, findings)
	}
	if stored && list.LeavesOpen() != (result != "[]") {
		t.Errorf("the findings %+v contradict the result %s", list, result)
	}
	if len(j.Log[0]) != lines {
		t.Errorf("log %v, want %d lines", j.Log[0], lines)
	}
}

func TestReportedFindingCounts(t *testing.T) {
	const open = `[["incomplete","a"]]`
	for name, c := range map[string]struct {
		op       string
		step     func(*Run)
		result   string
		findings int
	}{
		"without a trait": {newOp, reportOn("a"), open, 1},
		"no subject":      {newOp, func(r *Run) { r.Report(finding.Finding{}) }, `[["incomplete","the cluster"]]`, 1},
		"warning":         {newOp, func(r *Run) { r.ReportWarning("w", nil, "careful") }, "[]", 1},
		"dry run":         {`{"OP_ID":"OP_NEW","dry_run":true}`, reportOn("a"), "[]", 1},
		"completes later": {`{"OP_ID":"` + opcode.NodeReadd + `"}`, reportOn("a"), "[]", 1},
	} {
		t.Run(name, func(t *testing.T) {
			wantEnd(t, submitAtLevel(t, cluster.MinFeatureLevel, c.op).runJob(t.Context(), t, reportNothing, c.step), c.result, c.findings, 1)
		})
	}
}

func TestJobFromLevel7StoresNoFindings(t *testing.T) {
	m := submitAtLevel(t, 7, newOp)
	if _, err := m.lab.Try(state.KindJobUpdate, state.JobUpdate{ID: 1, Findings: finding.List{}}); err == nil {
		t.Error("level 7 accepts findings")
	}
	m.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
	wantEnd(t, m.runJob(t.Context(), t, reportOn("a"), reportNothing), `[["incomplete","a"]]`, 0, 1)
}

// TestFindingsSurviveFailover: the plan's finding stays open, and the repeated step succeeds on c.
func TestFindingsSurviveFailover(t *testing.T) {
	m := submitAtLevel(t, cluster.MinFeatureLevel, newOp)
	term, endTerm := context.WithCancel(t.Context())
	defer endTerm()
	j := m.runJob(term, t, reportOn("a"), func(r *Run) {
		reportOn("b")(r)
		reportOn("c")(r)
		if err := r.FlushLog(term); err != nil {
			t.Error(err)
		}
		endTerm()
	})
	wantEnd(t, j, "null", 0, 3)
	wantEnd(t, m.runJob(t.Context(), t, reportNothing, reportOn("b")), `[["incomplete","a"],["incomplete","b"]]`, 3, 3)
}

func TestSecondPlanAddsNoFinding(t *testing.T) {
	plans := 0
	j := submitAtLevel(t, cluster.MinFeatureLevel, newOp).runJob(t.Context(), t, func(r *Run) {
		reportOn("a")(r)
		if plans++; plans == 1 {
			r.MarkOutdated()
		}
	}, reportNothing)
	wantEnd(t, j, `[["incomplete","a"]]`, 1, 1)
}

func TestFindingsNeverFailAJob(t *testing.T) {
	flood := func(r *Run) {
		r.RecordFindings(finding.List{{Text: "\xff"}, {Text: "far", Until: new(statetest.Epoch.AddDate(9000, 0, 0))}})
		for i := range 200 {
			r.ReportWarning("w", finding.AboutNode("\xff", strings.Repeat("<", 5000)), fmt.Sprint(i))
		}
	}
	j := submitAtLevel(t, cluster.MinFeatureLevel, newOp).runJob(t.Context(), t, flood, reportOn("a"))
	if j.Status != state.JobSuccess {
		t.Fatal(j.Error)
	}
	list, _ := j.ListFindings()
	if !list.LeavesOpen() || len(list.SelectCode(finding.CodeShortened)) != 1 {
		t.Errorf("%d findings, open: %v", len(list), list.LeavesOpen())
	}
}

func TestUnconfirmedNodeIsAdvisedOnce(t *testing.T) {
	j := submitAtLevel(t, cluster.MinFeatureLevel, newOp).runJob(t.Context(), t, reportNothing, func(r *Run) {
		r.ReportPropagation(Propagation{All: 2, Unreachable: []state.Unreachable{{Node: "a"}, {Node: "b"}}})
		r.RecordAccess(0, remaining.List{{Node: "a", Reason: remaining.Unreachable, Severity: remaining.Open}}, nil)
	})
	list, _ := j.ListFindings()
	var got []string
	for _, f := range list {
		got = append(got, fmt.Sprint(f.Code, f.ListNames(finding.KindNode), f.Advisory, len(f.Remedies)))
	}
	if want := []string{"node-unconfirmed[a] false 0", "node-unconfirmed[b] false 1", "remaining-unreachable[a] true 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
