package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

const demote3 = `"master_candidate":false,"auto_promote":true`

// overtaking is a revocation by root during root's renewal of everything. Node 3 is a candidate.
type overtaking struct {
	setUp      []string
	revocation string
}

var overtakings = map[string]overtaking{
	"person":         {nil, removeCarol},
	"person, shared": {[]string{toShared}, removeCarol},
	"demote":         {nil, modify(3, demote3)},
	"offline":        {nil, modify(3, `"offline":true,"auto_promote":true`)},
	"remove":         {nil, remove(3)},
	"shared":         {[]string{toShared}, modify(3, demote3)},
	"shared, kept":   {[]string{toShared}, modify(3, demote3+`,"no_rotate":true`)},
}

// TestG4RevocationPassesEveryRenewal revokes before and after each commit of a renewal.
func TestG4RevocationPassesEveryRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	for name, c := range overtakings {
		t.Run(name, func(t *testing.T) {
			for at := int32(1); c.run(t, at, 0) && !t.Failed(); at++ {
			}
		})
	}
}

// TestG7OvertakenRenewalSurvivesItsMaster revokes at every fifth moment, and kills the master at every
// third of the later ones.
func TestG7OvertakenRenewalSurvivesItsMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	c := overtakings["shared"]
	for at := int32(4); c.run(t, at, 0); at += 5 {
		for dies := at + 1; c.run(t, at, dies) && !t.Failed(); dies += 3 {
		}
	}
}

// stopAt numbers the moments before and after the master's commits, and blocks it at these until its
// context ends. await waits for the next of them, and reports false if the queue is empty first.
func (w *queueWorld) stopAt(moments ...int32) (await func() bool) {
	var count, stops atomic.Int32
	w.beforeChange = func(ctx context.Context) {
		if slices.Contains(moments, count.Add(1)) {
			stops.Add(1)
			<-ctx.Done()
		}
	}
	w.afterChange = w.beforeChange
	return func() bool {
		for synctest.Wait(); stops.Swap(0) == 0; synctest.Wait() {
			if len(slices.Collect(w.State().ActiveJobs())) == 0 {
				return false
			}
			time.Sleep(time.Millisecond) // virtual
		}
		return true
	}
}

// run revokes at one moment, and kills the master at another, unless that is 0. It reports whether both came.
func (c overtaking) run(t *testing.T, at, dies int32) (came bool) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.setUp(c.setUp...).gossips()
		before, await := w.State(), w.stopAt(at, dies)
		renewal := w.ask(rootActor, renewAllOp)
		w.start()
		if came = await() && !w.job(renewal).Status.Ended(); !came {
			return
		}
		w.at(3).up = !strings.Contains(c.revocation, "offline")
		known, revocation := w.State(), w.ask(rootActor, c.revocation)
		if synctest.Wait(); dies == 0 && !w.job(revocation).HasCommitted() {
			t.Errorf("moment %d: the revocation waits", at)
		}
		if came = dies == 0 || await(); dies > 0 {
			w.start()
		}
		w.expect(revocation, state.JobSuccess)
		w.expect(renewal, state.JobSuccess)
		w.drain()
		if err := errors.Join(w.checkAllNew(before), w.checkNothingKnown(known, w.job(renewal))); err != nil {
			t.Errorf("moment %d, death at %d: %v\n%s", at, dies, err, w.logOf(renewal))
		}
	})
	return came
}

// checkAllNew returns an error unless a renewal has replaced everything.
func (w *queueWorld) checkAllNew(before *state.State) error {
	s := w.State()
	if n, c := w.node(4), &w.at(4).cert; n.Keys != nil && c.cert[state.CertCandidate] == nil { // promoted since the switch
		c.used[state.CertCandidate], c.cert[state.CertCandidate] = w.at(4).installed, n.Certs.Candidate
	}
	w.vouched("at the end")
	for _, n := range s.Candidates() {
		if old := before.Node(n.UUID).Keys; old != nil && (slices.Equal(old.Signing, n.Keys.Signing) || slices.ContainsFunc(old.SSH, n.Keys.SSH[0].Equal)) {
			return fmt.Errorf("%s has an old key", n.Name)
		}
	}
	if slices.Equal(s.CA.Cert, before.CA.Cert) || s.CA.Next != nil || slices.Equal(s.Gossip.Reveal(), before.Gossip.Reveal()) {
		return errors.New("the authority or the gossip key is not replaced")
	}
	return errors.Join(w.renewed(), w.rolled(), w.settled())
}

// checkNothingKnown returns an error if a secret of the state is in use that node 3 knew when it lost its
// role, or carol when she was removed. A warning is enough only if the new authority issued already.
func (w *queueWorld) checkNothingKnown(known *state.State, renewal *state.Job) error {
	s, n := w.State(), w.node(3)
	loss := "node3.lab.test: has lost its role"
	if s.Admin("carol") == nil {
		loss = "person carol: access was revoked"
	}
	warned := strings.Contains(logOf(renewal), loss+" during this renewal") && isIncomplete(renewal)
	isGossipKey := func(k cluster.Secret) bool { return slices.Equal(k.Reveal(), s.Gossip.Reveal()) }
	switch {
	case n != nil && n.Keys != nil && s.Admin("carol") != nil:
		return errors.New("nothing is revoked")
	case !slices.Equal(known.CA.Cert, s.CA.Cert) && warned:
		return errors.New("there is a false warning")
	case known.CA.Next != nil && slices.Equal(known.CA.Next.Cert, s.CA.Cert):
		return errors.New("it knows the next authority, and that issues")
	case slices.Equal(known.CA.Cert, s.CA.Cert) && !warned:
		return errors.New("it knows the new authority, and the job does not say so")
	case slices.ContainsFunc(known.Shared, func(k state.SharedKey) bool { return slices.ContainsFunc(w.oldKeys(), k.Public.Equal) }):
		return errors.New("it knows the shared SSH key")
	case n == nil && slices.ContainsFunc(known.GossipKeys(), isGossipKey):
		return errors.New("it knows the gossip key")
	}
	return nil
}

// TestG5NextAuthorityWaitsForRaft: a demoted node that still gets the log does not get the key.
func TestG5NextAuthorityWaitsForRaft(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.raft = []cluster.NodeID{statetest.ID(3)}
		await, renewal := w.stopAt(2), w.ask(rootActor, runRenewCA)
		w.start()
		await()
		w.expect(w.ask(rootActor, modify(3, demote3)), state.JobSuccess)
		if synctest.Wait(); w.State().CA.Next != nil || w.job(renewal).Status.Ended() {
			t.Error("the next authority is made")
		}
		w.mu.Lock()
		w.raft = nil
		w.mu.Unlock()
		if w.expect(renewal, state.JobSuccess); isIncomplete(w.job(renewal)) {
			t.Error(w.logOf(renewal))
		}
	})
}

// TestG5ReplacementOutlastsRotation: --now ends the old roots, also if a rotation has begun while it was suspended.
func TestG5ReplacementOutlastsRotation(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.grant()
		w.serving = false // --now cuts services off
		before, await := rootsOf(w.State()), w.stopAt(2)
		renewal := w.ask(rootActor, runReplaceAuthorities)
		w.start()
		await()
		w.stop()
		w.finish(w.ask(rootActor, modify(3, demote3)))
		driver := rotator.New(w)
		if _, err := driver.Advance(t.Context(), rotation.Order{}, w.commitRotation); err != nil || slices.Equal(rootsOf(w.State()), before) {
			t.Fatalf("no rotation has begun: %v", err)
		}
		w.start()
		if w.expect(renewal, state.JobSuccess); w.newRoots(before) != nil {
			t.Errorf("%v\n%s", w.newRoots(before), w.logOf(renewal))
		}
	})
}

func (w *queueWorld) commitRotation(_ context.Context, _ rotation.Change, command state.AuthoritiesChange) error {
	w.do(state.KindAuthorities, command)
	return nil
}

// TestRootChangeWaitsForRenewal, and so does the revocation behind it.
func TestRootChangeWaitsForRenewal(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		await, renewal := w.stopAt(2), w.ask(rootActor, renewAllOp)
		w.start()
		await()
		promotion, removal := w.ask(rootActor, modify(4, `"master_candidate":true`)), w.ask(rootActor, removeCarol)
		if synctest.Wait(); w.job(renewal).Status != state.JobRunning {
			t.Errorf("the renewal is %s", w.job(renewal).Status)
		}
		w.do(state.KindJobUpdate, engine.CancelingUpdate(promotion))
		w.expect(removal, state.JobSuccess)
		w.expect(renewal, state.JobSuccess)
	})
}
