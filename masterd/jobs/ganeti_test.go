package jobs

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const (
	syncActor   = state.GanetiSyncActor
	toCandidate = `"master_candidate":true`
	toRegular   = `"master_candidate":false`
	heldWarning = "cannot serve as Ganeti's master"
)

// runBesideGaneti runs a test in a queueWorld that has adopted a Ganeti with the same roles.
func runBesideGaneti(t *testing.T, test func(*testing.T, *queueWorld)) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
		w.do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID})
		w.storeRoles([]int{1, 2, 3}, 4, 5)
		test(t, w)
	})
}

func (w *queueWorld) storeRoles(candidates []int, regular ...int) {
	w.do(state.KindGanetiRoles, statetest.GanetiRoles(w.State().Ganeti.Serial+1, candidates, regular...))
}

// runAs runs an operation, and checks its status and that its log or error has a text.
func (w *queueWorld) runAs(actor, op string, want state.JobStatus, text string) {
	w.t.Helper()
	id := w.ask(actor, op)
	w.expect(id, want)
	if got := w.logOf(id) + w.job(id).Error; !strings.Contains(got, text) {
		w.t.Errorf("%s lacks %q:\n%s", op, text, got)
	}
}

func TestSyncFollowsTheStoredRoles(t *testing.T) {
	runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
		w.start()
		w.runAs(syncActor, modify(3, toRegular), state.JobError, "do not ask for this change")
		w.runAs(syncActor, modify(4, toCandidate), state.JobError, "do not ask for this change")
		w.storeRoles([]int{1, 2}, 3, 4, 5)
		w.runAs(syncActor, modify(3, toRegular), state.JobSuccess, "")
		if n := w.node(3); len(w.State().Candidates()) != 2 || n.Ganeti.Held || n.StaysOut {
			t.Errorf("%d candidates; node 3 is %+v", len(w.State().Candidates()), n)
		}
		w.storeRoles([]int{1, 2, 3, 4}, 5)
		w.runAs(syncActor, modify(3, toCandidate), state.JobSuccess, "")
		w.do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(false)}})
		w.runAs(syncActor, modify(4, toCandidate), state.JobError, "RAPI may not promote")
	})
}

func TestHoldLastsUntilRootPromotes(t *testing.T) {
	for _, actor := range []string{rootActor, otherActor} {
		for _, change := range []string{toRegular, toRegular + `,"drained":true`, toRegular + `,"offline":true`} {
			runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
				w.start()
				w.runAs(actor, modify(3, change), state.JobSuccess, heldWarning)
				w.storeRoles([]int{1, 2}, 3, 4, 5)
				w.runAs(rootActor, modify(3, `"drained":false,"offline":false`), state.JobSuccess, heldWarning)
				w.storeRoles([]int{1, 2, 3}, 4, 5)
				w.runAs(syncActor, modify(3, toCandidate), state.JobError, "sync does not promote it")
				if w.runAs(otherActor, modify(3, toCandidate), state.JobSuccess, ""); !w.node(3).Ganeti.Held {
					t.Errorf("%s: the remote API has ended the hold", change)
				}
				if w.runAs(rootActor, modify(3, toCandidate), state.JobSuccess, ""); w.node(3).IsHeldFromSync() {
					t.Errorf("%s: root has not ended the hold", change)
				}
			})
		}
	}
}

func TestSyncPromotesAfterMaintenance(t *testing.T) {
	runBesideGaneti(t, func(_ *testing.T, w *queueWorld) {
		w.start()
		w.runAs(rootActor, modify(4, `"offline":true`), state.JobSuccess, heldWarning)
		w.runAs(otherActor, modify(4, `"offline":false`), state.JobSuccess, heldWarning)
		w.storeRoles([]int{1, 2, 3, 4}, 5)
		w.runAs(syncActor, modify(4, toCandidate), state.JobError, "sync does not promote it")

		w.runAs(rootActor, modify(4, `"offline":false`), state.JobSuccess, "follows its role in Ganeti again")
		w.runAs(syncActor, modify(4, toCandidate), state.JobSuccess, "")
	})
}

func TestSyncDemotionPassesSlowJobs(t *testing.T) {
	runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
		w.hangs = inPhase(rpc.HookClusterModify, rpc.HooksPre)
		slow := w.ask(otherActor, setCluster(`"lease_seconds":100`))
		w.start()
		w.storeRoles([]int{1, 2}, 3, 4, 5)
		if took := w.expect(w.ask(syncActor, modify(3, toRegular)), state.JobSuccess); took >= hookHang {
			t.Errorf("the demotion took %s", took)
		}
		if w.expect(slow, state.JobSuccess); !strings.Contains(w.logOf(slow), "waits for a demotion in Ganeti") {
			t.Error(w.logOf(slow))
		}
	})
}

func TestSyncDemotionPassesRenewal(t *testing.T) {
	runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
		await, renewal := w.stopAt(2), w.ask(rootActor, runRenewCA)
		w.start()
		await()
		w.storeRoles([]int{1, 2}, 3, 4, 5)
		w.expect(w.ask(syncActor, modify(3, toRegular)), state.JobSuccess)
		w.expect(renewal, state.JobSuccess)
	})
}

func TestRootRevocationPassesSyncDemotion(t *testing.T) {
	runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
		w.hangs = inPhase(rpc.HookNodeModify, rpc.HooksPre)
		w.storeRoles([]int{1, 2}, 3, 4, 5)
		demotion := w.ask(syncActor, modify(3, toRegular))
		w.start()
		if took := w.expect(w.ask(rootActor, removeCarol), state.JobSuccess); took > 0 {
			t.Errorf("the revocation took %s", took)
		}
		w.expect(demotion, state.JobSuccess)
	})
}

func TestHooksVetoOnlyPromotionsOfSync(t *testing.T) {
	runBesideGaneti(t, func(_ *testing.T, w *queueWorld) {
		w.scripts = func(hooks.Call) hooks.Report { return bad("node1.lab.test", "not today") }
		w.start()
		w.storeRoles([]int{1, 2, 4}, 3, 5)
		w.runAs(syncActor, modify(4, toCandidate), state.JobError, "not today")
		w.runAs(syncActor, modify(3, toRegular), state.JobSuccess, "no hook can stop that")
	})
}

func TestJobsSayWhatTheyMeanForGaneti(t *testing.T) {
	runBesideGaneti(t, func(t *testing.T, w *queueWorld) {
		w.start()
		scoped := `"new":true,"on":["tag:db"],"ssh":` + keyJSON(t, personalKey(t))
		for _, dry := range []string{`,"dry_run":true`, ""} {
			w.runAs(rootActor, setCluster(`"ssh_reach":"master"`+dry), state.JobError, "--ssh-reach=master is refused beside Ganeti")
			w.runAs(rootActor, admin("dana", scoped+dry), state.JobError, "scoped root for dana is refused")
		}
		w.runAs(rootActor, rename(4, "web.lab.test"), state.JobError, "must keep the name")
		w.runAs(rootActor, setCluster(`"ssh_lease_seconds":3600`), state.JobSuccess, "Ganeti's ssh will stop working 1h0m0s after")
		w.runAs(rootActor, modify(4, toCandidate), state.JobSuccess, "the next sync demotes it")
		w.runAs(rootActor, remove(5), state.JobSuccess, "node5.lab.test: Ganeti still has the node")
	})
}
