package jobs

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const slowScan = 5 * time.Second

// ScanNodes takes the time slowScan if the scan leaves out slowNode.
func (w *queueWorld) ScanNodes(ctx context.Context, except []cluster.NodeID) {
	if slices.Contains(except, w.slowNode) {
		_ = engine.AwaitChannel(ctx, time.After(slowScan))
	}
}

func inSlowScan(t *testing.T, test func(t *testing.T, w *queueWorld, demotion int64)) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.slowNode = statetest.ID(2)
		w.remaining = remaining.List{makeLineOfNode(2, 4)}
		demotion := w.ask(rootActor, modify(2, `"master_candidate":false,"auto_promote":true`))
		w.start()
		if j := w.job(demotion); j.Status.Ended() || w.node(2).Flags.MasterCandidate || !slices.Contains(w.hooks, rpc.HookNodeModify+" "+rpc.HooksPost) {
			t.Fatalf("the job is not in its survey: %+v", j)
		}
		test(t, w, demotion)
		w.expect(demotion, state.JobSuccess)
		if got := selectResults(t, w.job(demotion), opcode.ResultIncomplete); !slices.Equal(got, []string{string(statetest.Name(4))}) {
			t.Errorf("the demotion is incomplete on %v", got)
		}
	})
}

func makeLineOfNode(holder, node int) remaining.Entry {
	e := makeEntry(remaining.Holder{Kind: remaining.Node, Name: string(statetest.Name(holder))}, node, remaining.UnmanagedLine, remaining.Open)
	e.Keys = []string{"SHA256:key"}
	return e
}

// TestG4NoRevocationWaitsForSurvey: whoever revokes next does not wait for the proof of root's demotion,
// and that proof is not lost.
func TestG4NoRevocationWaitsForSurvey(t *testing.T) {
	for name, c := range map[string]struct{ actor, op string }{
		"root":   {rootActor, removeCarol},
		"RAPI":   {otherActor, modify(5, `"drained":true,"auto_promote":true`)},
		"Ganeti": {state.GanetiSyncActor, modify(5, `"offline":true,"auto_promote":true`)},
	} {
		t.Run(name, func(t *testing.T) {
			inSlowScan(t, func(t *testing.T, w *queueWorld, _ int64) {
				next := w.ask(c.actor, c.op)
				if took := w.until(func(s *state.State) bool { return s.Jobs[next].Status.Ended() }); took > 0 {
					t.Errorf("the revocation took %s", took)
				}
			})
		})
	}
}

// TestLateCancellationHoldsUpNoRevocation: the state does not let such a job become running again.
func TestLateCancellationHoldsUpNoRevocation(t *testing.T) {
	inSlowScan(t, func(t *testing.T, w *queueWorld, demotion int64) {
		w.do(state.KindJobUpdate, engine.CancelingUpdate(demotion))
		if took := w.expect(w.ask(rootActor, removeCarol), state.JobSuccess); took > 0 {
			t.Errorf("the revocation took %s", took)
		}
	})
}

func TestOtherJobsWaitForSurvey(t *testing.T) {
	inSlowScan(t, func(t *testing.T, w *queueWorld, _ int64) {
		w.ask(rootActor, modify(5, `"drained":true,"auto_promote":true,"dry_run":true`))
		if took := w.expect(w.ask(rootActor, modify(2, `"master_candidate":true`)), state.JobSuccess); took != slowScan {
			t.Errorf("the promotion waited for %s", took)
		}
	})
}

// TestG7NextMasterOnlyRepeatsSurvey: steps that ran again after later jobs could undo these.
func TestG7NextMasterOnlyRepeatsSurvey(t *testing.T) {
	inSlowScan(t, func(t *testing.T, w *queueWorld, demotion int64) {
		w.expect(w.ask(rootActor, removeCarol), state.JobSuccess)
		synctest.Wait()
		hooks := len(w.hooks)
		w.start()
		if took := w.expect(demotion, state.JobSuccess); took != slowScan || len(w.hooks) != hooks {
			t.Errorf("the next master took %s, and the hooks were %v", took, w.hooks)
		}
	})
}

// TestDemotionIsIncompleteOnlyIfKeyOpensRoot: all else is listed as a warning.
func TestDemotionIsIncompleteOnlyIfKeyOpensRoot(t *testing.T) {
	for reason, isOpen := range map[remaining.Reason]bool{
		remaining.UnmanagedLine: true, remaining.SSHDAccepts: true, remaining.NotEnforced: true,
		remaining.SharedFile: false, remaining.LeftRunning: false, remaining.OtherAccount: false,
	} {
		w, e := newWorld(t, 4, 2), makeLineOfNode(2, 4)
		e.Reason = reason
		w.remaining = remaining.List{e}
		j := w.finish(w.submit(modify(2, `"master_candidate":false,"auto_promote":true`)))
		found := j.Findings.SelectCode(e.AsFinding().Code)
		if len(found) != 1 || j.Findings.LeavesOpen() != isOpen || (found[0].Severity == finding.Error) != isOpen {
			t.Errorf("%s: %+v", reason, j.Findings)
		}
	}
}
