package faults

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	typed "rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons

// limit bounds every wait for something that must come.
const limit = 60 * time.Second

const lease = 6 * time.Second

var dir string // of the cluster, in the process that runs the tests

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"tests": func(args []string) int {
		dir = args[0]
		os.Args = append(os.Args[:1], args[1:]...)
		return m.Run()
	}})
	flag.Parse()
	if !kit.NeedsCluster(suite.Slow) {
		os.Exit(m.Run())
	}
	code, err := runInside()
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		code = 1
	}
	os.Exit(code)
}

// runInside brings the cluster up and runs this program again inside.
func runInside() (code int, err error) {
	ctx := context.Background()
	base, err := os.MkdirTemp("", "faults-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(base)
	c, err := lab.Up(ctx, lab.Config{Nodes: 5, Dir: filepath.Join(base, "c"), CandidatePoolSize: 3, MapLease: lease, Progress: os.Stderr})
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	return kit.Inside(ctx, c, "tests", os.Args[1:]...)
}

// world is the cluster in one test.
type world struct {
	*kit.World
	edited map[string]*os.File // by editors that are open

	granting bool // services get something
	combined bool // the test has put several faults into the cluster, and not healed them yet
}

// rested tells that a test has just left the cluster as the next one needs it.
var rested bool

// broken is the test that has left the cluster in a state that tells nothing of
// what follows.
var broken string

func open(t *testing.T) *world {
	t.Helper()
	if broken != "" {
		t.Skip("not after what failed: " + broken)
	}
	t.Cleanup(func() {
		if t.Failed() {
			broken = t.Name()
		}
	})
	suite.Require(t, suite.Slow)
	checkout.RequireSSHD(t)
	ctx, cancel := context.WithTimeout(context.Background(), 5*limit)
	t.Cleanup(cancel)
	w := &world{World: kit.OpenWorld(ctx, t, dir, limit), edited: map[string]*os.File{}}
	if rested {
		rested = false
		w.restoreMaster()
		return w
	}
	if err := w.Heal(ctx); err != nil && !errors.Is(err, lab.ErrNoNamespaces) {
		t.Fatal(err)
	}
	for i := range 5 { // whatever a test before has left
		w.Check(w.Start(ctx, fmt.Sprintf("node%d", i+1)))
	}
	w.Check(w.arrange())
	w.clean()
	w.restoreMaster()
	return w
}

// restoreMaster makes node1 the master again if an earlier test or a stall has ended that. A fault
// that kills the masterd of another node could otherwise cause an election, and the new master
// would repair the fault before verify has seen it.
func (w *world) restoreMaster() {
	w.T.Helper()
	master, err := w.awaitMaster()
	w.Check(err)
	if master != full("node1") {
		w.T.Logf("%s has become the master", master)
		w.Check(w.command(0, "gnt-cluster", "master-failover", "--to", "node1"))
		w.clean()
	}
}

// awaitMaster returns the master in office. A single question overlooks one that stalls for a second.
func (w *world) awaitMaster() (string, error) {
	name, _, err := w.AwaitMaster(w.Ctx, limit, "")
	return name, err
}

// finding is what verify --json says of an error or a warning.
type finding struct {
	Level, Code, Object, Name, Text, Remedy string

	commands []typed.Remedy // the parts of Remedy that a terminal shows on lines of their own
}

type report struct {
	OK                         bool
	Errors, Warnings, Repaired []finding
	Lines                      []string
	Remaining                  remaining.List
	Findings                   typed.List
}

func (r *report) all() []finding { return append(append([]finding(nil), r.Errors...), r.Warnings...) }

// verify runs gnt-cluster verify on the master.
func (w *world) verify(args ...string) (*report, error) {
	name, err := w.awaitMaster()
	if err != nil {
		return nil, err
	}
	run, err := w.Sh(w.Ctx, name, append([]string{"gnt-cluster", "verify", "--json"}, args...)...)
	if err != nil {
		return nil, err
	}
	r := new(report)
	if err := json.Unmarshal([]byte(run.Stdout), r); err != nil {
		return nil, fmt.Errorf("%w: exit code %d: %s", err, run.Code, run.Stderr)
	}
	if (run.Code == 0) != r.OK {
		return nil, fmt.Errorf("exit code %d, ok %t", run.Code, r.OK)
	}
	for _, e := range r.Remaining { // several faults and remedies demote a candidate, which knows the secret of others
		if e.Reason == remaining.KnownSecret {
			r.Warnings = slices.DeleteFunc(r.Warnings, func(f finding) bool { return strings.Contains(f.Text, e.ID) })
		}
	}
	return r, nil
}

// clean waits until no work is pending, and runs verify once. It must find nothing at all.
func (w *world) clean() {
	w.T.Helper()
	w.WaitUntilIdle()
	r, err := w.verify()
	w.Check(err)
	if len(r.all()) > 0 {
		w.T.Fatalf("verify finds %+v", r.all())
	}
}
