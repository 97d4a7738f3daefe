package jobs

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki/services"
)

// smallCluster has the released methods alone. Its two nodes confirm every map.
type smallCluster struct {
	Cluster  // nil: the jobs of these tests make no other call
	t        *testing.T
	lab      *statetest.Lab
	jobEnded func()
	mu       sync.Mutex // guards lab while a job runs
}

func newSmallCluster(t *testing.T) *smallCluster {
	t.Helper()
	lab := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
	g := statetest.Genesis()
	g.FeatureLevel = cluster.FeatureLevel
	lab.Do(state.KindGenesis, g)
	lab.Add(2)
	return &smallCluster{t: t, lab: lab}
}

func (c *smallCluster) State() *state.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lab.S
}

func (*smallCluster) Watch() <-chan struct{} { return nil }

func (c *smallCluster) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lab.Now
}

func (c *smallCluster) Change(ctx context.Context, kind string, body any, _, _ string) (Spread, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.lab.Try(kind, body); err != nil {
		return Spread{}, err
	}
	if u, ok := body.(state.JobUpdate); ok && u.Status.Ended() {
		c.jobEnded()
	}
	return c.Republish(ctx)
}

func (*smallCluster) Republish(context.Context) (Spread, error) { return Spread{Done: 2, All: 2}, nil }

func (*smallCluster) Hooks(context.Context, hooks.Call) hooks.Report { return nil }

// run takes one job through the released Runner and returns it with its log.
func (c *smallCluster) run(op string) (j *state.Job, log string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	c.jobEnded = cancel
	id := c.lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"a job"}}).JobID
	err := New(c, zap.NewNop()).Run(ctx)
	if j = c.State().Jobs[id]; j.Status != state.JobSuccess {
		c.t.Fatalf("job is %s: %s; the runner stopped: %v", j.Status, j.Error, err)
	}
	for _, e := range j.Log[0] {
		log += e.Text + "\n"
	}
	return j, log
}

func (c *smallCluster) newRoots() []state.NewRoot {
	c.t.Helper()
	root, err := services.NewRoot("services", "lab.test", c.Now())
	if err != nil {
		c.t.Fatal(err)
	}
	key, err := root.MarshalKey()
	if err != nil {
		c.t.Fatal(err)
	}
	return []state.NewRoot{{Authority: "services", Cert: root.Cert.Raw, Key: key}}
}

// grant describes a certificate for all nodes, and issues the one of node 1.
func (c *smallCluster) grant() {
	c.t.Helper()
	cert := &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	c.lab.Do(state.KindGrants, state.GrantsChange{
		Text: "text", Was: cluster.DigestOf(nil), New: c.newRoots(),
		Config: grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{{Name: "all", To: []string{grants.ToAll}, Certificate: cert}}},
	})
	n := c.State().Node(statetest.ID(1))
	c.lab.Do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: n.NextIssue(), Until: c.Now().Add(time.Hour), List: c.State().GrantsOf(n.UUID).Digest()})
}

// A Cluster with the released methods alone still runs jobs, which say what they could not do.
func TestReleasedClusterSkipsNoWorkSilently(t *testing.T) {
	c := newSmallCluster(t)
	for _, name := range []string{"alice", "bob"} {
		c.lab.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(9, name)}}})
	}
	j, log := c.run(`{"OP_ID":"OP_CLUSTER_ADMIN","name":"bob","remove":true,"kill_processes":true}`)
	if c.State().Admin("bob") != nil || !strings.Contains(log, "this daemon cannot make that call") || !strings.Contains(string(j.OpResult[0]), opcode.ResultIncomplete) {
		t.Errorf("job is %s with %s; log %q", j.Status, j.OpResult[0], log)
	}
}

func TestAuthoritiesDue(t *testing.T) {
	c := newSmallCluster(t)
	if AuthoritiesDue(c.State(), c.Now()) {
		t.Error("due without grants")
	}
	c.grant()
	if year := 365 * 24 * time.Hour; AuthoritiesDue(c.State(), c.Now().Add(6*year)) || !AuthoritiesDue(c.State(), c.Now().Add(9*year)) {
		t.Error("not at two thirds of ten years")
	}
}

func TestReleasedFunctionsFollowRotation(t *testing.T) {
	if op, err := RenewAuthorities(); err != nil || !Renews(&state.Job{Ops: []json.RawMessage{op.Body}}) {
		t.Errorf("the renewal is %s: %v", op.Body, err)
	}
	c := newSmallCluster(t)
	c.grant()
	c.lab.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: c.newRoots()})
	if s := c.State(); HasFormerRoots(s) || !AuthoritiesDue(s, c.Now()) {
		t.Error("the released functions do not see that the new root is only prepared")
	}
	c.lab.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesSwitch})
	if s := c.State(); !HasFormerRoots(s) || !FormerRootsEnd(s).After(c.Now()) || !NeedsFormerRoots(s, statetest.ID(1), nil) {
		t.Error("the released functions do not see the former root")
	}
}
