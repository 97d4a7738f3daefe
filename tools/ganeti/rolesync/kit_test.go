package rolesync

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/vcluster"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
)

//testsum:norace thousands of goroutines in virtual time can crash the detector

// world is a cluster of real daemons in virtual time, and the configuration of a Ganeti. It is the
// Machine of Ganeti's master.
type world struct {
	*vcluster.Cluster
	t      *testing.T
	cfg    ganeti.Config
	lock   chan struct{}
	dials  int
	noSSH  bool                  // only a master on Ganeti's master is reached
	wrap   func(Cluster) Cluster // nil: none
	onLock func()
	others []cluster.Name // see Poll
}

// runWorld adopts a Ganeti whose first three nodes are candidates. The first is the master of both.
func runWorld(t *testing.T, nodes int, scenario func(t *testing.T, w *world)) {
	t.Parallel()
	id, err := vcluster.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	vcluster.Run(t, nodes, vcluster.Options{Pool: 1, Recovery: id.Recipient().String(), Lease: time.Minute}, func(t *testing.T, c *vcluster.Cluster) {
		w := &world{Cluster: c, t: t, lock: make(chan struct{}, 1), cfg: ganeti.Config{UUID: testUUID, Serial: 10, Master: c.Node(1).Name}}
		for i, n := range c.Nodes {
			w.cfg.Nodes = append(w.cfg.Nodes, ganeti.Node{Name: n.Name, Candidate: i < 3})
		}
		w.callAsRoot(http.MethodPut, "/2/ganeti", wire.GanetiAdoption{Mode: cluster.GanetiFull, UUID: testUUID}, nil)
		w.syncCleanly()
		c.Settle()
		scenario(t, w)
	})
}

func (w *world) findSelf() *vcluster.Node {
	return w.Nodes[slices.IndexFunc(w.Nodes, func(n *vcluster.Node) bool { return n.Name == w.cfg.Master })]
}

// connect waits for a master as client.Link does.
func (w *world) connect(as Caller) (*Conn, func()) {
	life, end := context.WithCancel(w.t.Context())
	c := &Conn{Client: client.NewTunneled(w.findSelf().Paths(), client.DialFunc(func(context.Context) (net.Conn, error) {
		var masters []*vcluster.Node
		if err := task.Until(life, 100*time.Millisecond, func() (bool, error) { masters = w.Masters(); return len(masters) == 1, nil }); err != nil {
			return nil, err
		}
		if w.noSSH && masters[0] != w.findSelf() {
			return nil, cluster.Errorf(cluster.CodeForbidden, "ssh has failed")
		}
		return masters[0].DialMasterd(life)
	}), nil)}
	c.AsGanetiSync = as == AsSync
	return c, func() { end(); c.Close() }
}

func (w *world) callAsRoot(verb, path string, in, out any) {
	w.t.Helper()
	c, hangUp := w.connect(AsRoot)
	defer hangUp()
	if err := c.Call(w.t.Context(), verb, path, in, out); err != nil {
		w.t.Fatalf("%s %s: %v", verb, path, err)
	}
}

func (w *world) runRootJob(verb, path string, in any) {
	w.t.Helper()
	var id int64
	w.callAsRoot(verb, path, in, &id)
	if j := w.Job(id); j.Error != "" {
		w.t.Fatalf("%s %s: %s", verb, path, j.Error)
	}
}

func (w *world) Lock(ctx context.Context) (func(), error) {
	select {
	case w.lock <- struct{}{}:
		if w.onLock != nil {
			w.onLock()
		}
		return func() { <-w.lock }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (w *world) ReadConfig(context.Context) (ganeti.Config, error) {
	cfg := w.cfg
	cfg.Nodes = slices.Clone(cfg.Nodes)
	return cfg, nil
}

func (w *world) connectHere() *client.Client {
	return client.NewTunneled(w.findSelf().Paths(), client.DialFunc(w.findSelf().DialMasterd), nil)
}

func (w *world) ObserveHere(ctx context.Context) (View, bool, error) {
	here := w.connectHere()
	defer here.Disconnect()
	return ObserveHere(ctx, here)
}

func (w *world) PollNodes(context.Context, ganeti.Config) Poll {
	return Poll{Asked: len(w.Nodes), Agreed: len(w.Nodes) - len(w.others), Others: w.others}
}

func (w *world) Dial(_ ganeti.Config, as Caller) (Cluster, func()) {
	w.dials++
	c, hangUp := w.connect(as)
	if w.wrap != nil {
		return w.wrap(c), hangUp
	}
	return c, hangUp
}

func (w *world) TakeOver(ctx context.Context) error {
	masterd := w.connectHere().NewMasterdClient()
	defer masterd.Close()
	return masterd.Do(ctx, http.MethodPost, rpc.LocalFailover, rpc.FailoverRequest{}, new(rpc.FailoverReply))
}

// setCandidates changes Ganeti's configuration. Nodes are counted from 1.
func (w *world) setCandidates(numbers ...int) {
	w.cfg.Serial++
	for i, n := range w.cfg.Nodes {
		w.cfg.Nodes[i].Candidate = slices.ContainsFunc(numbers, func(k int) bool { return w.Node(k).Name == n.Name })
	}
}

func (w *world) runPass(hook bool) (Result, error) {
	_, r, err := Pass{Machine: w, Self: w.cfg.Master, Hook: hook}.Run(w.t.Context())
	return r, err
}

func (w *world) runHook() Result {
	w.t.Helper()
	r, err := w.runPass(true)
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w *world) syncCleanly() Result {
	w.t.Helper()
	r, err := w.runPass(false)
	if err != nil || r.Ignored != "" || len(r.Open) > 0 {
		w.t.Fatalf("%+v, %v", r, err)
	}
	return r
}

// expectCandidates checks the map that each running node has at this moment, without waiting.
func (w *world) expectCandidates(numbers ...int) {
	w.t.Helper()
	st, err := w.State()
	if err != nil {
		w.t.Fatal(err)
	}
	for i, n := range w.Nodes {
		if got := st.Node(n.ID).Flags.MasterCandidate; got != slices.Contains(numbers, i+1) {
			w.t.Errorf("%s: candidate is %t", n.Name, got)
		}
	}
	for _, n := range w.Up() {
		keys, err := n.Authorized()
		if err != nil || len(keys) != len(numbers) {
			w.t.Errorf("%s authorizes %d keys, want %d: %v", n.Name, len(keys), len(numbers), err)
		}
	}
}

func (w *world) expectOpen(r Result, revocation bool, text string) {
	w.t.Helper()
	if !slices.ContainsFunc(r.Open, func(i Issue) bool { return i.Revocation == revocation && strings.Contains(i.Text, text) }) {
		w.t.Errorf("%q is not open: %+v", text, r)
	}
}

// watchDemotion tells after which virtual time a node has lost its role, or gives up after a minute.
func (w *world) watchDemotion(n *vcluster.Node) <-chan time.Duration {
	took, began := make(chan time.Duration, 1), w.Now()
	go func() {
		_ = task.Until(w.t.Context(), 100*time.Millisecond, func() (bool, error) {
			st, err := w.State()
			return err == nil && !st.Node(n.ID).Flags.MasterCandidate || w.Now()-began > time.Minute, nil
		})
		took <- w.Now() - began
	}()
	return took
}

var errKilled = errors.New("killed")

// mortal is a connection whose process is killed after a number of calls.
type mortal struct {
	Cluster
	left *int
}

func (m mortal) isDead() bool { *m.left--; return *m.left < 0 }

func (m mortal) Observe(ctx context.Context) (View, error) {
	if m.isDead() {
		return View{}, errKilled
	}
	return m.Cluster.Observe(ctx)
}

func (m mortal) StoreRoles(ctx context.Context, r wire.GanetiRoles) (wire.GanetiRolesStored, error) {
	if m.isDead() {
		return wire.GanetiRolesStored{}, errKilled
	}
	return m.Cluster.StoreRoles(ctx, r)
}

func (m mortal) SubmitRole(ctx context.Context, node cluster.Name, candidate bool) (int64, error) {
	if m.isDead() {
		return 0, errKilled
	}
	return m.Cluster.SubmitRole(ctx, node, candidate)
}

func (m mortal) AwaitJob(ctx context.Context, job int64) (JobEnd, error) {
	if m.isDead() {
		return JobEnd{}, errKilled
	}
	return m.Cluster.AwaitJob(ctx, job)
}

func (m mortal) CancelJob(ctx context.Context, job int64) error {
	if m.isDead() {
		return errKilled
	}
	return m.Cluster.CancelJob(ctx, job)
}

func (m mortal) MoveMaster(ctx context.Context, to cluster.Name) error {
	if m.isDead() {
		return errKilled
	}
	return m.Cluster.MoveMaster(ctx, to)
}
