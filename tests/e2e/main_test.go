package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:long these tests start real daemons

// limit is the time limit for all waits. It is long enough for a busy machine.
const limit = 60 * time.Second

// lease is the map lease of the large cluster. It is long enough that its nodes do not
// become stale on a busy machine.
const lease = 6 * time.Second

// Folders of the two clusters, in the process that runs the tests. Only the first share of
// the tests has the small one.
var largeDir, smallDir string

// progressFile gets the name of each test that opens a cluster.
var progressFile string

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"tests": func(args []string) int {
		largeDir, smallDir, progressFile = args[0], args[1], args[2]
		os.Args = append(os.Args[:1], args[3:]...)
		code := m.Run()
		if err := endMachines(); err != nil {
			fmt.Fprintln(os.Stderr, "e2e:", err)
			code = 1
		}
		return code
	}})
	flag.Parse()
	if !kit.NeedsCluster(suite.Quick) {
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
	*kit.World

	elections    *elections
	earlierAudit map[string][]byte // what earlier tests left in each audit log
}

// requireCluster skips the test if TestMain could start no cluster. Programs that do not compile
// are a failure even then.
func requireCluster(t *testing.T) {
	t.Helper()
	checkout.LabPrograms.MustBuild(t)
	checkout.RequireSSHD(t)
}

func open(t *testing.T, dir string) *world {
	t.Helper()
	requireCluster(t)
	top, _, _ := strings.Cut(t.Name(), "/")
	if err := os.WriteFile(progressFile, []byte(top), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*limit)
	t.Cleanup(cancel)
	w := &world{World: kit.OpenWorld(ctx, t, dir, limit)}
	w.noteEarlierAudit()
	w.watchElections()
	return w
}

// small returns the small cluster, in which at first only the daemons run.
func small(t *testing.T) *world { return open(t, smallDir) }

func (w *world) startAll() {
	w.T.Helper()
	var g errgroup.Group
	for _, n := range w.ListNodes() {
		g.Go(func() error { return w.Start(w.Ctx, n.Name) })
	}
	w.Check(g.Wait())
}

// admin runs a command on the master, and checks its exit code. It repeats a command that
// meets an election only if the test has caused a fault.
func (w *world) admin(code int, args ...string) kit.Run {
	w.T.Helper()
	if slices.Contains(args, "master-failover") {
		w.noteHandover()
	}
	var r kit.Run
	w.WaitUntil(strings.Join(args, " ")+" is done", func(context.Context) (err error) {
		r, err = w.tryAdmin(args...)
		switch {
		case !w.elections.hasFault.Load():
			w.Check(err)
		case err == nil && foundNoMaster(r):
			return r.Want(code)
		}
		return err
	})
	w.Check(r.Want(code))
	return r
}

// foundNoMaster reports whether a command failed because the cluster had no master.
func foundNoMaster(r kit.Run) bool {
	return r.Code == 11 || r.Code == 4 || strings.Contains(r.Stderr, "Cannot communicate") || strings.Contains(r.Stderr, "no master")
}

// tryAdmin waits for a master, and runs a command there once, however it ends.
func (w *world) tryAdmin(args ...string) (kit.Run, error) {
	name, _, err := w.AwaitMaster(w.Ctx, limit, "")
	if err != nil {
		return kit.Run{}, err
	}
	return w.Sh(w.Ctx, name, args...)
}

func (w *world) readMap() *kit.Map {
	w.T.Helper()
	var m *kit.Map
	w.WaitUntil("the map can be read", func(ctx context.Context) (err error) {
		name, err := w.Master(ctx)
		if err == nil {
			m, err = w.ReadMap(ctx, name)
		}
		return err
	})
	return m
}

// voted waits for the votes alone, while a node is down. A test that kills a voter after a
// change of roles needs them.
func (w *world) voted() {
	w.T.Helper()
	w.WaitUntil("as many candidates vote as can", func(context.Context) error { return w.readMap().Voting() })
}

// wantVerify waits until no work is pending, and runs verify once. It must end with the code and
// say all of the texts. wantVerify returns its report.
func (w *world) wantVerify(code int, texts ...string) string {
	w.T.Helper()
	w.WaitUntilIdle()
	r, err := w.tryAdmin("gnt-cluster", "verify")
	w.Check(err)
	if r.Code != code || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(r.Stdout, s) }) {
		w.T.Fatalf("verify ends with %d, want %d and %q:\n%s%s", r.Code, code, texts, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func (w *world) rob(name string) *kit.Loot {
	w.T.Helper()
	l, err := kit.Steal(w.FindNode(name))
	w.Check(err)
	return l
}

// voterThatIsNotMaster copies all keys of a voter that is not the master.
func (w *world) voterThatIsNotMaster() *kit.Loot {
	w.T.Helper()
	m := w.readMap()
	for _, c := range m.Candidates {
		if c.Voter && c.UUID != m.Master {
			return w.rob(c.Name)
		}
	}
	w.T.Fatal("no voter but the master")
	return nil
}
