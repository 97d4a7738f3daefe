package services

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons

// limit is the time limit for all waits. It is long enough for a busy machine.
const limit = 60 * time.Second

// The nodes and their jobs. All but the client are candidates.
const (
	master  = "node1"
	server  = "node2" // runs nginx and PostgreSQL
	another = "node3"
	client  = "node4"
)

// machines is a cluster, started when a test first asks for it.
type machines struct {
	once sync.Once
	lab  *lab.Cluster
	err  error
}

// shared is the cluster of most tests.
var shared machines

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"visit": visitOnce, "visitors": visitOften})
	code := m.Run()
	if err := shared.end(); err != nil {
		fmt.Fprintln(os.Stderr, "services:", err)
		code = 1
	}
	os.Exit(code)
}

func (m *machines) end() error {
	if m.lab == nil {
		return nil
	}
	return m.lab.Down(context.Background())
}

// world is the cluster in one test.
type world struct {
	*kit.World
}

// up returns the shared cluster in its usual state: both servers run, and have their
// certificates. The test fails if that state cannot be restored after it, with a clean verify.
// After a failure the next test gets a new cluster.
func up(t *testing.T) *world {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			if err := shared.end(); err != nil {
				t.Error(err)
			}
			shared = machines{}
		}
	})
	isNew := shared.lab == nil
	w := start(t, &shared)
	if isNew {
		w.rest()
	}
	t.Cleanup(func() {
		if !t.Failed() {
			w.rest()
		}
	})
	return w
}

// start starts the cluster if it does not run.
func start(t *testing.T, m *machines) *world {
	t.Helper()
	suite.Require(t, suite.Systems)
	checkout.RequireSSHD(t)
	needPrograms(t)
	m.once.Do(func() {
		m.lab, m.err = lab.Up(context.Background(), lab.Config{
			Nodes: 4, Isolation: lab.IsolationNetns, CandidatePoolSize: 1, MapLease: 6 * time.Second, Progress: t.Output(),
		})
	})
	if errors.Is(m.err, lab.ErrNeedsRoot) || errors.Is(m.err, lab.ErrNoNamespaces) {
		t.Skipf("needs nodes with namespaces of their own: %v", m.err)
	}
	if m.err != nil {
		t.Fatal(m.err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*limit)
	t.Cleanup(cancel)
	w := &world{kit.OpenWorld(ctx, t, m.lab.Dir(), limit)}
	w.prepare()
	return w
}

// needPrograms skips the test where a server is not installed.
func needPrograms(t *testing.T) {
	t.Helper()
	for _, p := range []string{"nginx", "pg_ctlcluster", libpq} {
		suite.RequirePrograms(t, p)
	}
}

// sh runs a shell command on a node. It must succeed.
func (w *world) sh(node, command string) string {
	w.T.Helper()
	r := w.WantExit(0, node, "sh", "-c", command)
	return r.Stdout
}

// write writes a file on a node.
func (w *world) write(node, path, text string) {
	w.T.Helper()
	r, err := w.Feed(w.Ctx, node, text, "sh", "-c", `mkdir -p "$(dirname "$0")" && cat >"$0"`, path)
	w.Check(err)
	w.Check(r.Want(0))
}

// join adds a node that is in no cluster. Exit code 3 says that the former node of that name
// did not confirm that it has lost its certificates.
func (w *world) join(node string, options ...string) {
	w.T.Helper()
	name := w.FindMaster()
	r, err := w.Sh(w.Ctx, name, append([]string{"gnt-node", "add", w.FindNode(node).Name}, options...)...)
	w.Check(err)
	w.Check(r.Want(0))
	r, err = w.Feed(w.Ctx, node, r.Stdout, "noded", "join", "-")
	w.Check(err)
	w.Check(r.Want(0))
}

// grants applies a text about grants.
func (w *world) grants(text string) { w.T.Helper(); w.apply(text) }

// submit does the same, but does not wait until the nodes follow.
func (w *world) submit(text string) { w.T.Helper(); w.apply(text, "--submit") }

func (w *world) apply(text string, options ...string) {
	w.T.Helper()
	name := w.FindMaster()
	r, err := w.Feed(w.Ctx, name, text, append([]string{"gnt-cluster", "grants", "apply", "-"}, options...)...)
	w.Check(err)
	w.Check(r.Want(0))
}

// file returns the path of a grant's file, from outside the node.
func (w *world) file(node, grant, name string) string {
	w.T.Helper()
	return filepath.Join(w.FindNode(node).File("/var/lib/rolekey/grants"), grant, name)
}
