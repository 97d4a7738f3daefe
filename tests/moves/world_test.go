package moves

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/noded"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

const limit = 90 * time.Second

// skewFile makes the clock of runSkewedNoded wrong while it exists.
const skewFile = "/root/skew"

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"noded": runSkewedNoded})
	os.Exit(m.Run())
}

// runSkewedNoded is noded with a wall clock of its own, which no namespace has.
func runSkewedNoded([]string) int {
	cfg, err := noded.LoadConfig(paths.Layout{})
	cfg.Now = func() time.Time {
		text, _ := os.ReadFile(skewFile)
		skew, _ := time.ParseDuration(string(text))
		return time.Now().Add(skew)
	}
	cfg.Clocks = func() candmap.Clocks { return candmap.Clocks{Wall: cfg.Now(), Boot: candmap.SystemClocks().Boot} }
	d, newErr := noded.New(cfg)
	if err = errors.Join(err, newErr); err == nil {
		err = d.Run(context.Background(), func() { fmt.Println("ready") })
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

type world struct {
	*kit.World
}

// startWorld starts a cluster. The last two machines listen on all addresses, as after an installation.
func startWorld(t *testing.T, cfg lab.Config) *world {
	suite.Require(t, suite.Systems)
	checkout.RequireSSHD(t)
	t.Parallel()
	cfg.Isolation, cfg.MapLease = lab.IsolationNetns, 12*time.Second
	up, err := lab.Up(t.Context(), cfg)
	if errors.Is(err, lab.ErrNeedsRoot) || errors.Is(err, lab.ErrNoNamespaces) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	t.Cleanup(func() {
		if err := up.Down(ctx); err != nil {
			t.Error(err)
		}
	})
	w := &world{kit.OpenWorld(ctx, t, up.Dir(), limit)}
	for _, n := range []int{cfg.Nodes - 1, cfg.Nodes} {
		w.changeStopped(fmt.Sprint("node", n), "rm /etc/rolekey/*d.toml")
	}
	w.VerifyCluster()
	return w
}

// runPart ends the whole test if the part fails.
func (w *world) runPart(name string, part func(*world)) {
	if !w.T.Run(name, func(t *testing.T) { part(&world{kit.NewWorld(w.Ctx, t, w.Cluster, limit)}) }) {
		w.T.FailNow()
	}
}

func (w *world) awaitSuccess(try func() error) {
	w.T.Helper()
	w.WaitUntil("a check succeeds", func(context.Context) error { return try() })
}

// runShell returns the standard output of a script, which must exit with the code, and print the texts.
func (w *world) runShell(node string, code int, script string, texts ...string) string {
	w.T.Helper()
	r := w.WantExit(code, node, "sh", "-ec", script)
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			w.T.Fatalf("%s: want %q in:\n%s%s", script, text, r.Stdout, r.Stderr)
		}
	}
	return r.Stdout
}

func (w *world) changeStopped(node, script string) {
	w.T.Helper()
	w.Check(w.Stop(w.Ctx, node))
	w.runShell(node, 0, script)
	w.Check(w.Start(w.Ctx, node))
}

func (w *world) readFindings(node string, code int, command string) finding.List {
	w.T.Helper()
	var reply struct{ Findings finding.List }
	w.Check(json.Unmarshal([]byte(w.runShell(node, code, command+" --json")), &reply))
	return reply.Findings
}

// wantFinding returns the finding that has a text.
func (w *world) wantFinding(list finding.List, text string) finding.Finding {
	w.T.Helper()
	i := slices.IndexFunc(list, func(f finding.Finding) bool { return strings.Contains(f.Text, text) })
	if i < 0 {
		w.T.Fatalf("want %q in %+v", text, list)
	}
	return list[i]
}

// runRemedy runs the command that has a condition, where the finding says; here is the machine that has
// printed it. These machines have no systemd, so the laboratory starts units.
func (w *world) runRemedy(f finding.Finding, condition, here string) string {
	w.T.Helper()
	i := slices.IndexFunc(f.Remedies, func(r finding.Remedy) bool { return strings.Contains(r.Condition, condition) && r.Command != "" })
	if i < 0 {
		w.T.Fatalf("no remedy %q in %+v", condition, f)
	}
	switch r := f.Remedies[i]; {
	case r.Command == "systemctl restart rolekey-noded":
		w.Check(w.Start(w.Ctx, r.Node))
		return ""
	case r.Where == finding.Cluster:
		here = w.FindMaster()
	case r.Node != "":
		here = r.Node
	}
	return w.runShell(here, 0, "PATH=/root:$PATH; "+f.Remedies[i].Command)
}

func (w *world) writeFile(node, path, text string) {
	w.T.Helper()
	w.Check(os.WriteFile(w.FindFile(node, path), []byte(text), 0o700))
}
