package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/internal/lab"
	"rolekey/tests/kit"
)

// limit is the time limit for all waits. It is long enough for a busy machine.
const limit = 60 * time.Second

// lease is the map lease of the large cluster. It is long enough that its nodes do not
// become stale on a busy machine.
const lease = 6 * time.Second

// Folders of the two clusters, in the process that runs the tests. Only the first share of
// the tests has the small one.
var largeDir, smallDir string

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"tests": func(args []string) int {
		largeDir, smallDir = args[0], args[1]
		os.Args = append(os.Args[:1], args[2:]...)
		code := m.Run()
		if err := endMachines(); err != nil {
			fmt.Fprintln(os.Stderr, "e2e:", err)
			code = 1
		}
		return code
	}})
	flag.Parse()
	if testing.Short() || flag.Lookup("test.list").Value.String() != "" {
		os.Exit(m.Run())
	}
	code, err := runShares()
	if err != nil {
		fmt.Fprintln(os.Stderr, "e2e:", err)
		code = 1
	}
	os.Exit(code)
}

// world is a cluster in one test.
type world struct {
	*kit.Cluster
	t   *testing.T
	ctx context.Context

	earlierAudit map[string][]byte // what earlier tests left in each audit log
}

func open(t *testing.T, dir string) *world {
	t.Helper()
	if testing.Short() {
		t.Skip("needs whole clusters, which -short leaves out")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*limit)
	t.Cleanup(cancel)
	c, err := kit.Open(ctx, dir)
	if err != nil {
		t.Fatal(err)
	}
	c.TellOnFailure(t)
	w := &world{Cluster: c, t: t, ctx: ctx}
	w.noteEarlierAudit()
	return w
}

// small returns the small cluster, in which at first only the daemons run.
func small(t *testing.T) *world { return open(t, smallDir) }

// rested returns the large cluster in its normal state, whatever earlier tests did: all
// daemons run, only nodes 1 to 3 are candidates, and all nodes have the same map.
func rested(t *testing.T) *world {
	t.Helper()
	w := open(t, largeDir)
	w.rest("node1", "node2", "node3")
	return w
}

// rest starts all daemons, and makes exactly the named nodes candidates.
func (w *world) rest(candidates ...string) {
	w.t.Helper()
	if err := w.Heal(w.ctx); err != nil && !errors.Is(err, lab.ErrNoNamespaces) {
		w.t.Fatal(err)
	}
	w.startAll()
	for _, n := range w.readMap().Nodes {
		if n.Role == "offline" { // a test that failed has left it so
			w.admin(0, "gnt-node", "modify", "-O", "no", n.Name)
		}
		if n.Role == "drained" {
			w.admin(0, "gnt-node", "modify", "-D", "no", n.Name)
		}
	}
	w.settle()
	if m := w.readMap(); !slices.Contains(candidates, w.node(w.master()).Short()) {
		if !m.Has(w.node(candidates[0]).Name) {
			w.admin(0, "gnt-node", "modify", "-C", "yes", candidates[0])
		}
		w.admin(0, "gnt-cluster", "master-failover", "--to", candidates[0])
		w.settle()
	}
	m := w.readMap()
	for _, n := range w.nodes() {
		want := slices.Contains(candidates, n.Short())
		if m.Has(n.Name) != want {
			w.admin(0, "gnt-node", "modify", "-C", map[bool]string{true: "yes", false: "no"}[want], n.Name)
		}
	}
	w.settle()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) node(name string) lab.Node {
	w.t.Helper()
	n, err := w.Node(w.ctx, name)
	w.must(err)
	return n
}

func (w *world) nodes() []lab.Node {
	w.t.Helper()
	all, err := w.Nodes(w.ctx)
	w.must(err)
	return all
}

func (w *world) others(names ...string) []lab.Node {
	w.t.Helper()
	list, err := w.Others(w.ctx, names...)
	w.must(err)
	return list
}

func (w *world) startAll() {
	w.t.Helper()
	var g errgroup.Group
	for _, n := range w.nodes() {
		g.Go(func() error { return w.Start(w.ctx, n.Name) })
	}
	w.must(g.Wait())
}

func (w *world) master() string {
	w.t.Helper()
	name, _, err := w.AwaitMaster(w.ctx, limit, "")
	w.must(err)
	return name
}

// until waits until a check succeeds.
func (w *world) until(what string, question func(context.Context) error) time.Duration {
	w.t.Helper()
	took, err := kit.Until(w.ctx, limit, question)
	if err != nil {
		w.t.Fatalf("wait until %s: %v", what, err)
	}
	return took
}

// admin runs a command on the master, and checks its exit code. During an election it
// waits. On a busy machine the nodes may follow later than the command waits for them; then
// admin waits, too.
func (w *world) admin(code int, args ...string) kit.Run {
	w.t.Helper()
	var r kit.Run
	w.until(strings.Join(args, " ")+" is done", func(ctx context.Context) (err error) {
		if r, err = w.tryAdmin(args...); err != nil {
			return err
		}
		if between(r) && r.Code != code {
			return r.Want(code)
		}
		return nil
	})
	if code == 0 && r.Code == 3 {
		w.t.Logf("the machine is busy: %v", r.Want(0))
		w.settle()
		r.Code = 0
	}
	w.must(r.Want(code))
	return r
}

// between reports whether a command failed because the cluster had no master.
func between(r kit.Run) bool {
	return r.Code == 11 || r.Code == 4 || strings.Contains(r.Stderr, "Cannot communicate") || strings.Contains(r.Stderr, "no master")
}

// tryAdmin waits for a master, and runs a command there once, however it ends.
func (w *world) tryAdmin(args ...string) (kit.Run, error) {
	name, _, err := w.AwaitMaster(w.ctx, limit, "")
	if err != nil {
		return kit.Run{}, err
	}
	return w.Sh(w.ctx, name, args...)
}

func (w *world) readMap() *kit.Map {
	w.t.Helper()
	var m *kit.Map
	w.until("the map can be read", func(ctx context.Context) (err error) {
		name, err := w.Master(ctx)
		if err == nil {
			m, err = w.ReadMap(ctx, name)
		}
		return err
	})
	return m
}

// settle waits until all nodes confirm one fresh map, and all the votes are there.
func (w *world) settle() {
	w.t.Helper()
	w.until("all nodes hold one fresh map", func(ctx context.Context) error {
		name, err := w.Master(ctx)
		if err != nil {
			return err
		}
		m, err := w.ReadMap(ctx, name)
		if err != nil {
			return err
		}
		for _, n := range m.Nodes {
			if n.Hash != m.Hash || !n.Fresh || !n.Reachable {
				return fmt.Errorf("%s: fresh %v, reachable %v (%s), map %.12s of %.12s", n.Name, n.Fresh, n.Reachable, n.Problem, n.Hash, m.Hash)
			}
		}
		return m.Voting()
	})
}

// voted waits for the votes alone, while a node is down. A test that kills a voter after a
// change of roles needs them.
func (w *world) voted() {
	w.t.Helper()
	w.until("as many candidates vote as can", func(context.Context) error { return w.readMap().Voting() })
}

// clean waits until verify finds no problems, because background work may be unfinished.
func (w *world) clean() {
	w.t.Helper()
	w.until("gnt-cluster verify is clean", func(context.Context) error {
		r, err := w.tryAdmin("gnt-cluster", "verify")
		if err == nil {
			err = r.Want(0)
		}
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, r.Stdout)
		}
		return err
	})
}

func (w *world) rob(name string) *kit.Loot {
	w.t.Helper()
	l, err := kit.Steal(w.node(name))
	w.must(err)
	return l
}

// voterThatIsNotMaster copies all keys of a voter that is not the master.
func (w *world) voterThatIsNotMaster() *kit.Loot {
	w.t.Helper()
	m := w.readMap()
	for _, c := range m.Candidates {
		if c.Voter && c.UUID != m.Master {
			return w.rob(c.Name)
		}
	}
	w.t.Fatal("no voter but the master")
	return nil
}
