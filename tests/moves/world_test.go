package moves

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/internal/finding"
	"rolekey/internal/paths"
	"rolekey/internal/testing/checkout"
	"rolekey/internal/testing/lab"
	"rolekey/internal/testing/suite"
	"rolekey/noded"
	"rolekey/tests/kit"
)

//testsum:alone these tests start real daemons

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
	*kit.Cluster
	t   *testing.T
	ctx context.Context
}

// startWorld starts a cluster. The last two machines listen on all addresses, as after an installation.
func startWorld(t *testing.T, cfg lab.Config) *world {
	suite.Require(t, suite.Slow)
	checkout.RequireSSHD(t)
	t.Parallel()
	cfg.Isolation, cfg.MapLease = lab.IsolationNetns, 12*time.Second
	up, err := lab.Up(t.Context(), cfg)
	if errors.Is(err, lab.ErrNeedsRoot) || errors.Is(err, lab.ErrNoNamespaces) {
		t.Skip(err)
	}
	w := &world{t: t, ctx: context.Background()}
	w.check(err)
	t.Cleanup(func() { w.check(up.Down(w.ctx)) })
	w.Cluster, err = kit.Open(w.ctx, up.Dir())
	w.check(err)
	w.TellOnFailure(t)
	for _, n := range []int{cfg.Nodes - 1, cfg.Nodes} {
		w.changeStopped(fmt.Sprint("node", n), "rm /etc/rolekey/*d.toml")
	}
	w.wantClean()
	return w
}

// runPart ends the whole test if the part fails.
func (w *world) runPart(name string, part func(*world)) {
	if !w.t.Run(name, func(t *testing.T) { part(&world{w.Cluster, t, w.ctx}) }) {
		w.t.FailNow()
	}
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) awaitSuccess(try func() error) {
	w.t.Helper()
	_, err := kit.Until(w.ctx, limit, func(context.Context) error { return try() })
	w.check(err)
}

func (w *world) findMaster() string {
	w.t.Helper()
	name, _, err := w.AwaitMaster(w.ctx, limit, "")
	w.check(err)
	return name
}

func (w *world) findFile(node, path string) string {
	n, err := w.Node(w.ctx, node)
	w.check(err)
	return filepath.Join(n.Root, path)
}

// runShell returns the standard output of a script, which must exit with the code, and print the texts.
func (w *world) runShell(node string, code int, script string, texts ...string) string {
	w.t.Helper()
	r, err := w.Must(w.ctx, code, node, "sh", "-ec", script)
	w.check(err)
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			w.t.Fatalf("%s: want %q in:\n%s%s", script, text, r.Stdout, r.Stderr)
		}
	}
	return r.Stdout
}

func (w *world) changeStopped(node, script string) {
	w.t.Helper()
	w.check(w.Stop(w.ctx, node))
	w.runShell(node, 0, script)
	w.check(w.Start(w.ctx, node))
}

func (w *world) readFindings(node string, code int, command string) finding.List {
	w.t.Helper()
	var reply struct{ Findings finding.List }
	w.check(json.Unmarshal([]byte(w.runShell(node, code, command+" --json")), &reply))
	return reply.Findings
}

// wantFinding returns the finding that has a text.
func (w *world) wantFinding(list finding.List, text string) finding.Finding {
	w.t.Helper()
	i := slices.IndexFunc(list, func(f finding.Finding) bool { return strings.Contains(f.Text, text) })
	if i < 0 {
		w.t.Fatalf("want %q in %+v", text, list)
	}
	return list[i]
}

func (w *world) wantClean() {
	w.t.Helper()
	w.check(w.AwaitIdle(w.ctx, limit))
	w.runShell(w.findMaster(), 0, "gnt-cluster verify")
}

// runRemedy runs the command that has a condition, where the finding says; here is the machine that has
// printed it. These machines have no systemd, so the laboratory starts units.
func (w *world) runRemedy(f finding.Finding, condition, here string) string {
	w.t.Helper()
	i := slices.IndexFunc(f.Remedies, func(r finding.Remedy) bool { return strings.Contains(r.Condition, condition) && r.Command != "" })
	if i < 0 {
		w.t.Fatalf("no remedy %q in %+v", condition, f)
	}
	switch r := f.Remedies[i]; {
	case r.Command == "systemctl restart rolekey-noded":
		w.check(w.Start(w.ctx, r.Node))
		return ""
	case r.Where == finding.Cluster:
		here = w.findMaster()
	case r.Node != "":
		here = r.Node
	}
	return w.runShell(here, 0, "PATH=/root:$PATH; "+f.Remedies[i].Command)
}

func (w *world) writeFile(node, path, text string) {
	w.t.Helper()
	w.check(os.WriteFile(w.findFile(node, path), []byte(text), 0o700))
}
