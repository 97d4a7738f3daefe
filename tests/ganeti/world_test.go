package ganeti

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/machines"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// world is a cluster under test.
type world struct {
	*Cluster
	master  *machines.Machine   // of Ganeti
	nodes   []*machines.Machine // of Ganeti
	started string              // when the instance was started
}

// step is a subtest that builds on the earlier ones. Most leave the roles as they found them.
type step struct {
	name string
	run  func(w *world, t *testing.T)
}

const instanceStart = "stat -c %y /run/ganeti/fake-hypervisor/" + Instance

// runSteps starts four nodes and the spares, and runs steps until one aborts. After each one, the
// instance must have run without a break, and both clusters and the timers must be healthy.
func runSteps(t *testing.T, system machines.System, spares int, steps ...step) {
	t.Helper()
	c := Start(t, Spec{System: system, Nodes: 4, Spares: spares})
	w := &world{Cluster: c, master: c.Node(1), nodes: slices.Clone(c.Machines[:4]), started: Must(t, c.Node(2), instanceStart)}
	for _, s := range steps {
		finished := false
		passed := t.Run(s.name, func(t *testing.T) {
			s.run(w, t)
			finished = true
			w.wantHealth(t)
		})
		if !passed && !finished {
			return
		}
	}
}

func (w *world) wantHealth(t *testing.T) {
	t.Helper()
	if now := Must(t, w.Node(2), instanceStart); now != w.started {
		t.Errorf("the instance was started again at %s", now)
	}
	w.verifyGaneti(t)
	if Run(t, w.master, "rolekey cluster getmaster").Code == 0 {
		w.master.AwaitIdle(t)
		w.wantTimers(t) // verify shows the report that the timer has stored
		w.verifyRolekey(t)
	}
}

// verifyGaneti also makes each candidate log in to each node.
func (w *world) verifyGaneti(t *testing.T) {
	t.Helper()
	w.completeDistribution(t)
	if out := Must(t, w.master, "gnt-cluster verify"); strings.Contains(out, "ERROR") || strings.Contains(out, "WARNING") {
		t.Errorf("Ganeti's verify is not clean:\n%s", out)
	}
}

// completeDistribution makes up for a timeout that is compiled into Ganeti: its master skips a
// node that needs 5 s to accept a connection, and does not send it the configuration again.
func (w *world) completeDistribution(t *testing.T) {
	t.Helper()
	const hash = "cd /var/lib/ganeti; cat ssconf_* | sha256sum; if grep -qx $(hostname -f) ssconf_master_candidates; then sha256sum config.data; fi"
	want := Must(t, w.master, hash)
	if slices.ContainsFunc(w.nodes, func(m *machines.Machine) bool { return !strings.HasPrefix(want, Must(t, m, hash)) }) {
		t.Log("a node lacks Ganeti's newest configuration")
		Must(t, w.master, "gnt-cluster redist-conf")
	}
}

// verifyRolekey runs verify once, when no work is pending. It must have no findings.
func (w *world) verifyRolekey(t *testing.T) {
	t.Helper()
	w.master.AwaitIdle(t)
	master := w.findRolekeyMaster(t)
	dismissTrustedMachines(t, master)
	if r := Run(t, master, "rolekey cluster verify --quiet 2>&1"); r.Code != 0 || r.Stdout != "" {
		t.Fatalf("Rolekey's verify, exit code %d:\n%s", r.Code, r.Stdout)
	}
}

// dismissTrustedMachines does what root does after the demotion of a trusted machine.
func dismissTrustedMachines(t *testing.T, master *machines.Machine) {
	t.Helper()
	for _, e := range readRemaining(t, master) {
		if e.Reason == remaining.KnownSecret || e.Reason == remaining.MachineKey || e.IsNotice {
			Must(t, master, "rolekey cluster remaining dismiss "+e.ID)
		}
	}
}

func readRemaining(t *testing.T, master *machines.Machine) remaining.List {
	t.Helper()
	var list struct{ Remaining remaining.List }
	if err := json.Unmarshal([]byte(Run(t, master, "rolekey cluster remaining --json").Stdout), &list); err != nil {
		t.Fatal(err)
	}
	return list.Remaining
}

func (w *world) findRolekeyMaster(t *testing.T) *machines.Machine {
	t.Helper()
	name := strings.TrimSpace(Must(t, w.master, "rolekey cluster getmaster"))
	i := slices.IndexFunc(w.Machines, func(m *machines.Machine) bool { return FullName(m) == name })
	if i < 0 {
		t.Fatalf("Rolekey's master is %q", name)
	}
	return w.Machines[i]
}

// wantCandidates checks Rolekey's candidates, given as "node1 node2".
func (w *world) wantCandidates(t *testing.T, want string) {
	t.Helper()
	names := strings.Fields(Must(t, w.master, "rolekey node list --on-master --no-headers -o name -F master_candidate"))
	slices.Sort(names)
	if got := strings.ReplaceAll(strings.Join(names, " "), ".example.com", ""); got != want {
		t.Fatalf("Rolekey's candidates are %s, want %s", got, want)
	}
}

// modifyNode runs Ganeti's command, whose hook must leave nothing open.
func (w *world) modifyNode(t *testing.T, arguments string) {
	t.Helper()
	if out := Must(t, w.master, "gnt-node modify "+arguments+" 2>&1"); hasFailedHook(out) {
		t.Errorf("gnt-node modify %s:\n%s", arguments, out)
	}
}

// hasFailedHook reports whether a hook has left something open. Tasks for root come last in its line.
func hasFailedHook(out string) bool {
	const failed = "failed, output: Rolekey: "
	return strings.Count(out, failed) > strings.Count(out, failed+"to do: ")
}

// promoteFourth makes node4 a candidate beside the first three, so that one can be demoted.
func (w *world) promoteFourth(t *testing.T) {
	t.Helper()
	w.promote(t, w.Node(4))
	w.wantCandidates(t, "node1 node2 node3 node4")
}

// promote has Ganeti promote a node, which gets its grant only when root confirms that.
func (w *world) promote(t *testing.T, m *machines.Machine) {
	t.Helper()
	w.modifyNode(t, "-C yes "+m.Name)
	Must(t, m, "test ! -e "+grantDir)
	w.confirmGrants(t)
}

// hashFiles describes the files that match these patterns, on all nodes.
func (w *world) hashFiles(t *testing.T, patterns string) (all string) {
	t.Helper()
	for _, m := range w.nodes {
		all += m.Name + "\n" + Must(t, m, "shopt -s nullglob; find "+patterns+" -xtype f -print0 | sort -z | xargs -0 sha256sum")
	}
	return all
}

// wantFlag checks Ganeti's modify_ssh_setup.
func (w *world) wantFlag(t *testing.T, value bool) {
	t.Helper()
	Must(t, w.master, matchFlag(value))
}

func matchFlag(value bool) string {
	return fmt.Sprintf(`grep -qE '"modify_ssh_setup": ?%t' /var/lib/ganeti/config.data`, value)
}

// wantFailure runs a command that must end with this code, and print the texts.
func wantFailure(t *testing.T, m *machines.Machine, code int, command string, texts ...string) {
	t.Helper()
	r := Run(t, m, command)
	if r.Code != code {
		t.Errorf("%s# %s\nexit code %d, want %d\n%s%s", m.Name, command, r.Code, code, r.Stdout, r.Stderr)
	}
	wantTexts(t, r.Stdout+r.Stderr, texts...)
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing in\n%s", text, got)
		}
	}
}

// stopVoters takes Rolekey's majority away. The result brings it back.
func (w *world) stopVoters(t *testing.T) (start func()) {
	t.Helper()
	for _, m := range w.nodes[1:] {
		Must(t, m, "systemctl mask --runtime --now rolekey-masterd")
	}
	return func() {
		for _, m := range w.nodes[1:] {
			Must(t, m, "systemctl unmask --runtime rolekey-masterd && systemctl start rolekey-masterd")
		}
	}
}
