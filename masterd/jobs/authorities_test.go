package jobs

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

const (
	newAuthorities        = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_service_authorities":true}`
	stepAuthorities       = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_service_authorities":true,"step":true}`
	runReplaceAuthorities = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_service_authorities":true,"now":true}`
)

// rootsOf returns the certificates of all authorities that nodes trust.
func rootsOf(s *state.State) (out []cluster.Digest) {
	for _, a := range s.Grants.Authorities {
		for _, root := range a.Roots {
			out = append(out, cluster.DigestOf(root.Cert))
		}
	}
	return out
}

// newRoots returns an error unless every authority has one certificate, which is new, and all
// machines that answer use it.
func (w *world) newRoots(before []cluster.Digest) error {
	s := w.State()
	roots := rootsOf(s)
	if len(roots) != len(s.Grants.Authorities) || slices.ContainsFunc(roots, func(d cluster.Digest) bool { return slices.Contains(before, d) }) {
		return errors.New("not all authorities are new, or former ones are trusted")
	}
	for _, n := range s.SortedNodes() {
		m := w.machines[n.UUID]
		if m.up && !n.Flags.Offline && !slices.Equal(m.services.issuers, issuersOf(s, n.UUID)) {
			return errors.New(string(n.Name) + " has old certificates")
		}
	}
	return nil
}

// needsRotation reports whether the lists are held, or an authority wants a new root or has one prepared.
func (w *world) needsRotation() bool {
	g := w.State().Grants
	return !g.Held.IsZero() || slices.ContainsFunc(g.Authorities, func(a state.GrantAuthority) bool { return a.Next || rotation.WantsRoot(&a, w.Now()) })
}

// hasFormerRoots reports whether all new roots issue, and a former one is still trusted.
func (w *world) hasFormerRoots() bool {
	all := w.State().Grants.Authorities
	return !slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return a.Next }) &&
		slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return len(a.Roots) > 1 })
}

// finishAll lets one master finish all jobs.
func (w *world) finishAll() {
	w.t.Helper()
	for {
		j := engine.NextJob(w.State())
		if j == nil {
			return
		}
		w.finish(j.ID)
	}
}

func TestNewAuthorities(t *testing.T) {
	w := newWorld(t, 4, 3)
	if j := w.finish(w.submit(newAuthorities)); j.Status != state.JobError || !strings.Contains(j.Error, "There are no authorities for services") {
		t.Errorf("without grants: job is %s: %s", j.Status, j.Error)
	}
	w.grant()
	before := rootsOf(w.State())
	j := w.finish(w.submit(newAuthorities))
	wantSuccess(t, j, `[]`)
	if err := w.newRoots(before); err != nil {
		t.Error(err)
	}
	if !strings.Contains(logOf(j), "Renewed the service CA") || len(j.Unreachable) > 0 {
		t.Errorf("log %q, unreachable %v", logOf(j), j.Unreachable)
	}
}

// TestCancelNewAuthorities at any moment: either nothing has changed, or all is new.
func TestCancelNewAuthorities(t *testing.T) {
	whole := newWorld(t, 3, 3)
	whole.grant()
	whole.finish(whole.submit(newAuthorities))
	for at := range len(whole.calls) {
		w := newWorld(t, 3, 3)
		w.grant()
		before, id := rootsOf(w.State()), w.submit(newAuthorities)
		w.onCall = func(string) {
			if w.made() == at+1 {
				w.do(state.KindJobUpdate, engine.CancelingUpdate(id))
			}
		}
		j := w.finish(id)
		w.onCall = nil
		if same := slices.Equal(rootsOf(w.State()), before); same != (j.Status == state.JobCanceled) || !same && w.newRoots(before) != nil {
			t.Errorf("canceled at call %d: job is %s, the same authorities: %t, %v", at, j.Status, same, w.newRoots(before))
		}
	}
}

// listWaiting returns the rotations that a job has left unfinished.
func listWaiting(j *state.Job) (lines string) {
	var results [][2]string
	_ = json.Unmarshal(j.OpResult[0], &results) // a job that has failed has no pairs
	for _, r := range results {
		if r[0] == opcode.ResultRotationWaits {
			lines += r[1] + "\n"
		}
	}
	return lines
}

// TestG5LostCandidateLosesAuthorities: whoever was a candidate knows the keys of all authorities,
// whatever took the role away. No grant names a unit, so root takes the steps.
func TestG5LostCandidateLosesAuthorities(t *testing.T) {
	due, err := ops.ClusterRenewCrypto.Encode(ops.RenewRequest{AuthoritiesDue: true, AfterRemoval: true}, opcode.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for name, op := range map[string]string{
		"demote": modify(3, `"master_candidate":false,"auto_promote":true`), "drain": modify(3, `"drained":true,"auto_promote":true`),
		"offline": modify(3, `"offline":true,"auto_promote":true`), "remove": remove(3), "readd": readd(3),
	} {
		w := newWorld(t, 5, 3)
		w.grant()
		before := rootsOf(w.State())
		w.finish(w.submit(op))
		w.finishAll()
		for _, next := range []string{string(due.Body), stepAuthorities} {
			if waiting := listWaiting(w.finish(w.submit(next))); strings.Count(waiting, "--step") != 2 {
				t.Errorf("%s: waiting: %s", name, waiting)
			}
		}
		wantSuccess(t, w.finish(w.submit(stepAuthorities)), `[]`)
		if err := w.newRoots(before); err != nil || w.needsRotation() {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestG7AuthoritiesMasterDiesAtAnyPoint kills the master before and after each commit of a renewal.
// The next one ends where the first would have: it makes no second root, and takes no second step.
func TestG7AuthoritiesMasterDiesAtAnyPoint(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	for op, roots := range map[string]int{newAuthorities: 1, runReplaceAuthorities: 1, stepAuthorities: 2} {
		prepare := func() *world {
			w := newWorld(t, 3, 3)
			w.grant()
			w.serving = op != runReplaceAuthorities
			w.do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: []state.NewRoot{newRootFor(t, "other", w.Now())}})
			return w
		}
		whole := prepare()
		whole.finish(whole.submit(op))
		for i := range 2 * len(whole.calls) {
			if !strings.HasPrefix(whole.calls[i/2], "change") {
				continue
			}
			w := prepare()
			w.dieAt, w.after = i/2, i%2 == 1
			id := w.submit(op)
			if err := w.reign(id); err != nil && !errors.Is(err, errDead) {
				t.Fatalf("%s, crash %d: the master stopped: %v", op, i, err)
			}
			w.dieAt = -1
			w.finishAll()
			a, want := w.State().Grants.Authority("other"), whole.State().Grants.Authority("other")
			if j := w.job(id); j.Status != state.JobSuccess || len(a.Roots) != roots || a.Number != want.Number {
				t.Errorf("%s, crash %d: job is %s, %d roots, list %d, want %d", op, i, j.Status, len(a.Roots), a.Number, want.Number)
			}
		}
	}
}

// TestSlowNodeDelaysNoOtherJob: a renewal does not wait for a node that never gets new certificates
// while a job that cannot pass it is queued.
func TestSlowNodeDelaysNoOtherJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 3)
		w.grant()
		w.at(4).services.spoil = func(r *rpc.GrantsReport) { r.Roots[0].Issuer = cluster.Digest{} }
		id := w.submit(newAuthorities)
		w.submit(modify(4, `"vm_capable":false`))
		began := time.Now()
		j := w.finish(id)
		if took := time.Since(began); j.Status != state.JobSuccess || !w.hasFormerRoots() || took > 3*time.Second {
			t.Errorf("job is %s after %s, with former authorities %t", j.Status, took, w.hasFormerRoots())
		}
		if waiting := listWaiting(j); !strings.Contains(waiting, "grant all on node4.lab.test") {
			t.Errorf("waiting: %s", waiting)
		}
	})
}

// TestOneAuthority leaves the others alone, and is checked before anything changes.
func TestOneAuthority(t *testing.T) {
	w := newWorld(t, 3, 3)
	w.grant()
	before := rootsOf(w.State())
	for members, want := range map[string]string{
		`"new_service_authorities":true,"authority":"none"`: `no authority "none"`, `"new_gossip_key":true,"now":true`: "go with --new-service-authorities",
	} {
		if j := w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO",` + members + `}`)); !strings.Contains(j.Error, want) {
			t.Errorf("%s: %q", members, j.Error)
		}
	}
	wantSuccess(t, w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_service_authorities":true,"authority":"other"}`)), `[]`)
	if now := rootsOf(w.State()); len(now) != 2 || now[0] == before[0] || now[1] != before[1] {
		t.Errorf("roots %v, before %v", now, before)
	}
}

// TestG5OlderStateWaitsForRoot: a master that cannot learn the newest revocations publishes no list.
// A revocation says so, and only --now replaces the authorities.
func TestG5OlderStateWaitsForRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 3)
		w.grant()
		w.serving = false // services refuse each other until all have new certificates
		before := rootsOf(w.State())
		held := *w.lab.S
		g := *held.Grants
		g.Held = cluster.DigestOf([]byte("newer revocations"))
		held.Grants, w.lab.S = &g, &held
		if waiting := listWaiting(w.finish(w.submit(newAuthorities))); !strings.Contains(waiting, "--now") || !slices.Equal(before, rootsOf(w.State())) {
			t.Errorf("waiting: %s", waiting)
		}
		if j := w.finish(w.submit(modify(4, `"offline":true`))); len(j.Unreachable) != 3 || !strings.Contains(logOf(j), "no revocation reaches") {
			t.Errorf("a revocation: unreachable %v, log %q", j.Unreachable, logOf(j))
		}
		j := w.finish(w.submit(runReplaceAuthorities))
		if err := w.newRoots(before); err != nil || !w.State().Grants.Held.IsZero() || !strings.Contains(logOf(j), "grant all on node1.lab.test") {
			t.Errorf("%v, held %s, log %q", err, w.State().Grants.Held, logOf(j))
		}
	})
}

// TestLockedClusterRenewsAuthorities: their keys were readable on the disks.
func TestLockedClusterRenewsAuthorities(t *testing.T) {
	if !slices.Contains(lockRenews, stepRenewAuthorities) {
		t.Error("the keys of authorities stay")
	}
}
