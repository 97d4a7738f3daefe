package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/hooks"
	"rolekey/masterd/state"
	"rolekey/tests/harness/waittest"
)

const (
	rootActor  = "root (local socket)"
	bobActor   = "administrator bob (RAPI)"
	otherActor = "user other (RAPI)"

	hookHang = 20 * time.Second
)

// queueWorld is a world in virtual time whose master keeps running, and whose hooks may hang.
// Nodes 1 to 3 of its 5 are candidates. bob has a certificate, and other is a RAPI user.
type queueWorld struct {
	*world
	hangs        func(hooks.Call) bool // set before the master starts
	beforeChange func(context.Context) // likewise; not before the end of a job
	afterChange  func(context.Context) // likewise
	slowNode     cluster.NodeID        // likewise; the scan after its loss of role takes long
	stop         func()

	hookMu sync.Mutex
	hooks  []string // as "cluster-modify pre"
}

func inQueueWorld(t *testing.T, test func(*testing.T, *queueWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &queueWorld{world: newWorld(t, 5, 3), stop: func() {}}
		defer func() { w.stop() }()
		w.do(state.KindRAPIUser, state.RAPIUserChange{Name: "other", Permission: cluster.PermissionAdmin, Hash: cluster.NewSecret(make([]byte, 60))})
		for _, name := range []string{"alice", "bob", "carol"} {
			w.do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, SSH: []cluster.SSHKey{personalKey(t)}}})
		}
		w.do(state.KindRAPIAdmin, state.RAPIAdminChange{
			Name: "bob", Permission: cluster.PermissionAdmin, Digest: cluster.DigestOf([]byte("bob")), NotAfter: w.Now().Add(time.Hour).Truncate(time.Second),
		})
		w.do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(true)}})
		test(t, w)
	})
}

func (w *queueWorld) Hooks(ctx context.Context, c hooks.Call) hooks.Report {
	w.hookMu.Lock()
	w.hooks = append(w.hooks, c.Hook+" "+c.Phase)
	w.hookMu.Unlock()
	if w.hangs != nil && w.hangs(c) {
		_ = engine.AwaitChannel(ctx, time.After(hookHang))
	}
	return w.world.Hooks(ctx, c)
}

func (w *queueWorld) Change(ctx context.Context, kind string, body any, actor, request string) (engine.Propagation, error) {
	if u, _ := body.(state.JobUpdate); w.beforeChange != nil && !u.Status.Ended() {
		w.beforeChange(ctx)
	}
	propagation, err := w.world.Change(ctx, kind, body, actor, request)
	if w.afterChange != nil {
		w.afterChange(ctx)
	}
	return propagation, cmp.Or(err, ctx.Err())
}

// start ends the present master, if there is one, and starts another.
func (w *queueWorld) start() {
	w.stop()
	ctx, cancel := context.WithCancelCause(context.Background())
	w.kill = cancel
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := w.newRunner(w).Run(ctx); ctx.Err() == nil {
			w.t.Errorf("the master gave up: %v", err)
		}
	}()
	w.stop = func() { cancel(nil); <-done }
	synctest.Wait()
}

// ask submits an operation as an actor.
func (w *queueWorld) ask(actor, op string) int64 {
	w.t.Helper()
	if state.IsRemoteActor(actor) {
		op = strings.TrimSuffix(op, "}") + `,"rapi":true}`
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	body := state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"a job"}}
	c, err := state.Propose(w.lab.S, state.KindJobSubmit, body, state.Meta{Time: w.lab.Now, Actor: actor})
	if err != nil {
		w.t.Fatal(err)
	}
	entry, err := state.EncodeCommand(c)
	if err != nil {
		w.t.Fatal(err)
	}
	id := w.lab.Apply(entry).JobID
	close(w.changed)
	w.changed = make(chan struct{})
	return id
}

// until waits for a condition of the state, and returns how long that took.
func (w *queueWorld) until(holds func(*state.State) bool) time.Duration {
	w.t.Helper()
	return waittest.Wait{Limit: time.Hour, Changed: w.Watch}.UntilTrue(w.t, "a state", func() bool { return holds(w.State()) })
}

// expect waits for the end of a job, checks its status, and returns how long that took.
func (w *queueWorld) expect(id int64, want state.JobStatus) time.Duration {
	w.t.Helper()
	took := w.until(func(s *state.State) bool { return s.Jobs[id].Status.Ended() })
	if j := w.job(id); j.Status != want {
		w.t.Errorf("job %d, %s: %s, want %s: %s\n%s", id, j.Ops[0], j.Status, want, j.Error, w.logOf(id))
	}
	return took
}

func (w *queueWorld) drain() {
	w.until(func(s *state.State) bool { return len(slices.Collect(s.ActiveJobs())) == 0 })
}

func (w *queueWorld) logOf(id int64) (text string) {
	for _, e := range slices.Concat(w.job(id).Log...) {
		text += e.Text + "\n"
	}
	return text
}
