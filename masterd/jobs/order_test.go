package jobs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/masterd/engine"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

const (
	renewAllOp = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_cluster_certificate":true,"new_signing_keys":true,"new_gossip_key":true,"new_ssh_keys":true}`
)

var removeCarol = admin("carol", `"remove":true`)

func inPhase(hook, phase string) func(hooks.Call) bool {
	return func(c hooks.Call) bool { return c.Hook == hook && c.Phase == phase }
}

// TestG4RevocationSuspendsSlowJob: a running job of the remote API delays a revocation by
// SuspendGrace at most, and ends well afterwards, as do those that waited.
func TestG4RevocationSuspendsSlowJob(t *testing.T) {
	for phase, bound := range map[string]time.Duration{rpc.HooksPre: 0, rpc.HooksPost: engine.SuspendGrace} {
		t.Run(phase, func(t *testing.T) {
			inQueueWorld(t, func(t *testing.T, w *queueWorld) {
				w.hangs = inPhase(rpc.HookNodeModify, phase)
				running, waiting := w.ask(otherActor, modify(4, `"drained":true`)), w.ask(otherActor, modify(5, `"drained":true`))
				w.start()
				if took := w.expect(w.ask(rootActor, removeCarol), state.JobSuccess); took > bound {
					t.Errorf("the revocation took %s", took)
				}
				w.expect(running, state.JobSuccess)
				w.expect(waiting, state.JobSuccess)
				if !w.node(4).Flags.Drained || !strings.Contains(w.logOf(running), "waits for a revocation") {
					t.Errorf("%+v\n%s", w.node(4).Flags, w.logOf(running))
				}
			})
		})
	}
}

// TestG4RevocationSuspendsVerify: also root's own verify yields at once, and starts again.
func TestG4RevocationSuspendsVerify(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.untilEnd = true
		verify := w.ask(rootActor, verifyOp)
		w.start()
		if took := w.expect(w.ask(rootActor, removeCarol), state.JobSuccess); took > 0 {
			t.Errorf("the revocation took %s", took)
		}
		synctest.Wait()
		if j := w.job(verify); j.Status != state.JobRunning {
			t.Errorf("the verify is %s: %s", j.Status, j.Error)
		}
	})
}

// TestG4RevocationInEveryPhaseOfRenewal: wherever a renewal is suspended, the demoted node stays
// out, and the renewal succeeds.
func TestG4RevocationInEveryPhaseOfRenewal(t *testing.T) {
	for at, reached := int32(1), true; reached; at++ {
		inQueueWorld(t, func(t *testing.T, w *queueWorld) {
			renewal, revocation := w.ask(otherActor, renewAllOp), make(chan int64, 1)
			var commits atomic.Int32
			w.afterChange = func(ctx context.Context) {
				if commits.Add(1) == at && !w.job(renewal).Status.Ended() {
					revocation <- w.ask(rootActor, modify(3, `"master_candidate":false,"auto_promote":true`))
					<-ctx.Done()
				}
			}
			w.start()
			w.expect(renewal, state.JobSuccess)
			if reached = len(revocation) > 0; !reached {
				return
			}
			w.expect(<-revocation, state.JobSuccess)
			if err := w.settled(); err != nil || w.node(3).Flags.MasterCandidate {
				t.Errorf("call %d: %v, %+v", at, err, w.node(3).Flags)
			}
		})
	}
}

// TestG4RevocationSuspendsRenewalOfNodeCerts: root's own renewal yields at once after each of its
// commits, and renews the nodes that are left.
func TestG4RevocationSuspendsRenewalOfNodeCerts(t *testing.T) {
	for _, op := range []string{removeCarol, modify(3, `"master_candidate":false`), `{"OP_ID":"OP_NODE_REMOVE","node_name":"node5"}`} {
		for at := int32(1); at <= 3; at++ { // the job's note, overlap, retire
			inQueueWorld(t, func(t *testing.T, w *queueWorld) {
				w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_SET_PARAMS","candidate_pool_size":2}`))
				renewal, suspended := w.ask(rootActor, renewCerts), make(chan time.Duration, 1)
				var commits atomic.Int32
				var revocation atomic.Int64
				w.afterChange = func(ctx context.Context) {
					if commits.Add(1) == at {
						began := time.Now()
						revocation.Store(w.ask(rootActor, op))
						<-ctx.Done()
						suspended <- time.Since(began)
					}
				}
				w.start()
				w.expect(renewal, state.JobSuccess)
				if took := <-suspended; took > 0 || w.job(revocation.Load()).Status != state.JobSuccess {
					t.Errorf("%s after commit %d: it waited for %s\n%s", op, at, took, w.logOf(revocation.Load()))
				}
				if w.drain(); w.renewed() != nil {
					t.Errorf("%s after commit %d: %v", op, at, w.renewed())
				}
			})
		}
	}
}

// TestRootChangesKeepTheirOrder: a revocation waits for root's earlier change, which overtakes
// the remote API, too.
func TestRootChangesKeepTheirOrder(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.untilEnd = true
		w.ask(otherActor, verifyOp)
		promote := w.ask(rootActor, modify(4, `"master_candidate":true`))
		demote := w.ask(rootActor, modify(4, `"master_candidate":false`))
		w.start()
		w.expect(promote, state.JobSuccess)
		if w.expect(demote, state.JobSuccess); w.node(4).Flags.MasterCandidate {
			t.Error("the promotion came last")
		}
	})
}

// TestG4RemovalDoesNotWaitForReport: a removal that only waits does not hold up the next one.
func TestG4RemovalDoesNotWaitForReport(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.hangs = inPhase(rpc.HookClusterModify, rpc.HooksPost)
		first := w.ask(rootActor, removeCarol)
		w.start()
		second := w.ask(rootActor, admin("bob", `"remove":true`))
		if took := w.until(func(s *state.State) bool { return s.Admin("bob") == nil }); took > engine.SuspendGrace {
			t.Errorf("the second removal took %s", took)
		}
		w.expect(first, state.JobSuccess)
		w.expect(second, state.JobSuccess)
	})
}

// TestG4OvertakenJobGivesNothingBack kills the master at each call of the revocation.
func TestG4OvertakenJobGivesNothingBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	rename := `{"OP_ID":"OP_NODE_RENAME","node_name":"node3.lab.test","new_name":"db.lab.test"}`
	for name, c := range map[string]struct {
		earlier    []string
		revocation string
	}{
		"promote": {[]string{modify(3, `"master_candidate":true`)}, `"master_candidate":false`},
		"online":  {[]string{modify(3, `"offline":false`), modify(3, `"drained":true`)}, `"offline":true`},
		"undrain": {[]string{modify(3, `"drained":false`)}, `"drained":true`},
		"capable": {[]string{modify(3, `"master_capable":true`)}, `"master_capable":false`},
		"readd":   {[]string{`{"OP_ID":"OP_NODE_READD","node_name":"node3"}`}, `"offline":true`},
		"renamed": {[]string{rename, `{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"db","master_candidate":true}`}, `"master_candidate":false`},
	} {
		for at, died := 0, true; died; at++ {
			inQueueWorld(t, func(t *testing.T, w *queueWorld) {
				var earlier []int64
				for _, op := range c.earlier {
					earlier = append(earlier, w.ask(otherActor, op))
				}
				pool := w.ask(otherActor, `{"OP_ID":"OP_CLUSTER_SET_PARAMS","candidate_pool_size":5}`)
				revocation := w.ask(rootActor, modify(3, c.revocation+`,"auto_promote":true`))
				w.dieAt, w.after = at, true
				w.start()
				died, w.dieAt = !w.job(revocation).Status.Ended(), -1
				w.start()
				w.expect(revocation, state.JobSuccess)
				w.expect(pool, state.JobSuccess)
				for _, id := range earlier {
					if w.expect(id, state.JobCanceled); !strings.Contains(w.logOf(revocation), fmt.Sprintf("Canceled job %d,", id)) {
						t.Errorf("%s, call %d: job %d is not named:\n%s", name, at, id, w.logOf(revocation))
					}
				}
				if w.node(3).Flags.MasterCandidate {
					t.Errorf("%s, call %d: the node is a candidate again", name, at)
				}
			})
		}
	}
}

// TestG4UnchangedNodeStaysRevoked: a revocation with nothing to commit cancels, too. A dry run,
// a job about another node and a later job are left alone.
func TestG4UnchangedNodeStaysRevoked(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.finish(w.submit(modify(4, `"offline":true`), modify(5, `"offline":true`)))
		undo, other := w.ask(otherActor, modify(4, `"offline":false`)), w.ask(otherActor, modify(5, `"offline":false`))
		dry := w.ask(rootActor, modify(5, `"offline":true,"dry_run":true`))
		w.ask(rootActor, modify(4, `"offline":true`))
		later := w.ask(otherActor, modify(4, `"offline":false`))
		w.start()
		w.expect(undo, state.JobCanceled)
		w.expect(other, state.JobSuccess)
		w.expect(later, state.JobSuccess)
		if want := fmt.Sprintf("would cancel job %d,", other); !strings.Contains(w.logOf(dry), want) {
			t.Error(w.logOf(dry))
		}
	})
}

// TestG4SuspendedPromotionInstallsNothing: the steps that a promotion has left make no keys on
// a node that was demoted meanwhile.
func TestG4SuspendedPromotionInstallsNothing(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.hangs = func(c hooks.Call) bool { return c.Phase == rpc.HooksPost && c.Vars["MASTER_CANDIDATE"] == "True" }
		w.ask(otherActor, modify(4, `"master_candidate":true`))
		w.start()
		w.expect(w.ask(rootActor, modify(4, `"master_candidate":false`)), state.JobSuccess)
		if w.drain(); w.node(4).Flags.MasterCandidate || w.settled() != nil {
			t.Errorf("%+v: %v", w.node(4).Flags, w.settled())
		}
	})
}

// TestG4JobsOfRemovedPersonAreCanceled: those before and behind the removal are named. One that
// arrives after it does not run either.
func TestG4JobsOfRemovedPersonAreCanceled(t *testing.T) {
	for _, change := range []string{`"remove":true`, `"certificate":{"permission":"read"}`} {
		inQueueWorld(t, func(t *testing.T, w *queueWorld) {
			before, other := w.ask(bobActor, modify(4, `"drained":true`)), w.ask(otherActor, verifyOp)
			removal := w.ask(rootActor, admin("bob", change))
			behind := w.ask(bobActor, renewAllOp)
			w.start()
			w.expect(removal, state.JobSuccess)
			w.expect(other, state.JobSuccess)
			for _, id := range []int64{before, behind} {
				if w.expect(id, state.JobCanceled); !strings.Contains(w.logOf(removal), fmt.Sprintf("Canceled job %d, a job: it was submitted with the certificate of bob", id)) {
					t.Error(w.logOf(removal))
				}
			}
			want := fmt.Sprintf(`["job_canceled","%d"],["job_canceled","%d"]`, before, behind)
			if result := w.State().Jobs[removal].OpResult[0]; !strings.Contains(string(result), want) {
				t.Errorf("the result lacks %s: %s", want, result)
			}
			w.expect(w.ask(bobActor, modify(4, `"drained":true`)), state.JobCanceled)
		})
	}
}

// TestG4IgnoreHooks: no hook vetoes or delays root's revocation. Other jobs still ask them.
func TestG4IgnoreHooks(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.hangs = func(hooks.Call) bool { return true }
		w.scripts = func(hooks.Call) hooks.Report {
			return hooks.Report{{Node: "node1", HookResult: rpc.HookResult{Script: "no", Status: rpc.HookFailed}}}
		}
		w.start()
		for _, op := range []string{admin("carol", `"remove":true,"ignore_hooks":true`), modify(4, `"offline":true,"ignore_hooks":true`)} {
			if took := w.expect(w.ask(rootActor, op), state.JobSuccess); took > 0 || len(w.hooks) > 0 {
				t.Errorf("%s took %s, with hooks %v", op, took, w.hooks)
			}
		}
		w.expect(w.ask(otherActor, modify(5, `"offline":true,"ignore_hooks":true`)), state.JobError)
		w.expect(w.ask(rootActor, modify(5, `"master_candidate":true,"ignore_hooks":true`)), state.JobError)
		vetoed, waiting := w.ask(rootActor, admin("bob", `"remove":true`)), w.ask(bobActor, verifyOp)
		w.expect(vetoed, state.JobError)
		w.expect(waiting, state.JobSuccess)
	})
}

// TestOrderOfRandomQueues checks the order in which random jobs start, while more arrive.
func TestOrderOfRandomQueues(t *testing.T) {
	type kind struct {
		actor, op    string
		own, revokes bool
	}
	kinds := []kind{
		{rootActor, removeCarol, true, true},
		{rootActor, modify(4, `"offline":true`), true, true},
		{rootActor, modify(4, `"offline":false`), true, false},
		{rootActor, renewAllOp, true, false},
		{rootActor, renewCerts, false, false},
		{rootActor, `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_node_certificates":true,"new_ssh_keys":true}`, true, false},
		{rootActor, verifyOp, false, false},
		{rootActor, `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","after_removal":true}`, false, false},
		{otherActor, modify(4, `"offline":true`), false, false},
		{otherActor, verifyOp, false, false},
		{state.SelfActor, modify(4, `"master_candidate":true`), false, false},
	}
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		random, of := rand.New(rand.NewPCG(23, 5)), map[int64]kind{}
		var queue []int64
		for range 1500 {
			if len(queue) == 0 || len(queue) < 12 && random.IntN(2) == 0 {
				k := kinds[random.IntN(len(kinds))]
				id := w.ask(k.actor, k.op)
				of[id], queue = k, append(queue, id)
				continue
			}
			got := engine.NextJob(w.State()).ID
			earlier := slices.Clone(queue[:slices.Index(queue, got)])
			if of[got].revokes { // it passes renewals
				earlier = slices.DeleteFunc(earlier, func(id int64) bool { return strings.Contains(of[id].op, opcode.ClusterRenewCrypto) })
			}
			urgent := slices.ContainsFunc(queue, func(id int64) bool { return of[id].revokes })
			switch {
			case !urgent && len(earlier) > 0:
				t.Fatalf("job %d overtakes %v without a revocation", got, earlier)
			case urgent && !of[got].own:
				t.Fatalf("job %d, %+v, runs while a revocation waits", got, of[got])
			case slices.ContainsFunc(earlier, func(id int64) bool { return of[id].own }):
				t.Fatalf("job %d overtakes a change by root among %v", got, earlier)
			case engine.MustYield(w.State(), w.job(got)):
				t.Fatalf("job %d is suspended as soon as it starts", got)
			}
			w.do(state.KindJobUpdate, state.JobUpdate{ID: got, Status: state.JobSuccess})
			queue = slices.DeleteFunc(queue, func(id int64) bool { return id == got })
		}
	})
}
