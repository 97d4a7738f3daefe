package kit

import (
	"context"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
)

// World is a cluster as one test uses it. The methods of Cluster return errors; those of World end
// the test instead. A test package embeds it in a type that adds the steps of its subject.
type World struct {
	*Cluster
	// T is the test that a failure ends. A subtest needs a World of its own.
	T *testing.T
	// Ctx bounds all commands and waits. If a cleanup uses the World, Ctx must outlast T.Context.
	Ctx context.Context

	limit time.Duration // of each wait; it does not apply to commands
}

// NewWorld binds a cluster to a test. Each wait fails after limit.
func NewWorld(ctx context.Context, t *testing.T, c *Cluster, limit time.Duration) *World {
	return &World{Cluster: c, T: t, Ctx: ctx, limit: limit}
}

// OpenWorld is NewWorld for the cluster that runs in dir. If the test fails, it shows the daemons' logs.
func OpenWorld(ctx context.Context, t *testing.T, dir string, limit time.Duration) *World {
	t.Helper()
	c, err := Open(ctx, dir)
	if err != nil {
		t.Fatal(err)
	}
	c.TellOnFailure(t)
	return NewWorld(ctx, t, c, limit)
}

// Check ends the test if err is not nil.
func (w *World) Check(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// FindNode returns the node with a short or full name.
func (w *World) FindNode(name string) lab.Node {
	w.T.Helper()
	n, err := w.Node(w.Ctx, name)
	w.Check(err)
	return n
}

// FindFile returns the path of a node's file, as seen from outside the node.
func (w *World) FindFile(node, path string) string {
	w.T.Helper()
	return w.FindNode(node).File(path)
}

// ListNodes returns all nodes.
func (w *World) ListNodes() []lab.Node {
	w.T.Helper()
	nodes, err := w.Nodes(w.Ctx)
	w.Check(err)
	return nodes
}

// ListOthers returns all nodes but those named.
func (w *World) ListOthers(names ...string) []lab.Node {
	w.T.Helper()
	nodes, err := w.Others(w.Ctx, names...)
	w.Check(err)
	return nodes
}

// FindMaster waits until a master is ready, and returns its full name.
func (w *World) FindMaster() string {
	w.T.Helper()
	name, _, err := w.AwaitMaster(w.Ctx, w.limit, "")
	w.Check(err)
	return name
}

// WantExit runs a command on a node once. It must exit with the code.
func (w *World) WantExit(code int, node string, args ...string) Run {
	w.T.Helper()
	r, err := w.Must(w.Ctx, code, node, args...)
	w.Check(err)
	return r
}

// RunOnMaster runs a command on the master once. It must exit with 0. The result is its standard
// output, followed by its standard error.
func (w *World) RunOnMaster(args ...string) string {
	w.T.Helper()
	r := w.WantExit(0, w.FindMaster(), args...)
	return r.Stdout + r.Stderr
}

// WaitUntil repeats check until it returns nil, and returns how long that took.
func (w *World) WaitUntil(what string, check func(context.Context) error) time.Duration {
	w.T.Helper()
	took, err := Until(w.Ctx, w.limit, check)
	if err != nil {
		w.T.Fatalf("wait until %s: %v", what, err)
	}
	return took
}

// WaitUntilIdle waits until no daemon has pending work.
func (w *World) WaitUntilIdle() {
	w.T.Helper()
	w.Check(w.AwaitIdle(w.Ctx, w.limit))
}

// VerifyCluster waits until no work is pending, and runs gnt-cluster verify once. It must exit with 0.
func (w *World) VerifyCluster() {
	w.T.Helper()
	w.WaitUntilIdle()
	w.RunOnMaster("gnt-cluster", "verify")
}
