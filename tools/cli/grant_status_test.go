package cli

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestGrantsStatusNamesMissingNode, as after a rename.
func TestGrantsStatusNamesMissingNode(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, "[grant.token]\nto = [\"node:former.lab.test\"]\nsecret = \"token\"\n"))
	const want = "grant token is for node:former.lab.test, and no node has that name"
	if r := m.run(Cluster, "grants", "status"); !strings.Contains(r.err, want) {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "grants", "status", "--json"); !strings.Contains(r.out, want) {
		t.Errorf("%+v", r)
	}
}

func TestGrantsStatus(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	m.b.Services = map[cluster.NodeID]rpc.GrantsReport{}
	for i := 1; i <= 2; i++ {
		m.b.Services[statetest.ID(i)] = rpc.GrantsReport{
			List: s.Roster().Node(statetest.ID(i)).Grants, Grants: []rpc.GrantReport{{Name: "hosts"}, {Name: "token", Ends: m.b.Now().Add(time.Hour)}},
			Units: []rpc.UnitReport{{Unit: "app.service", Since: m.b.Now(), Problem: "it is masked"}}[:i-1],
		}
	}
	r := m.run(Cluster, "grants", "status")
	var cells [][]string
	for line := range strings.Lines(r.out) {
		cells = append(cells, strings.Fields(line)[:3])
	}
	want := []string{"node1.lab.test token ok", "node1.lab.test hosts outdated", "node2.lab.test hosts ok", "node2.lab.test token ok", "node2.lab.test app.service reload", "node3.lab.test - unknown"}
	for i, w := range want {
		if len(cells) != len(want)+1 || !slices.Equal(cells[i+1], strings.Fields(w)) {
			t.Fatalf("want %q:\n%s", w, r.out)
		}
	}
	if r := m.run(Cluster, "grants", "status", "--no-headers", "--separator=|", "-o", "grant,status,not_after"); !strings.HasPrefix(r.out, "token|ok|20") || !strings.Contains(r.out, "\nhosts|outdated|-\n") {
		t.Errorf("%+v", r)
	}
	if r.code != ExitFailed || !strings.Contains(r.err, "3 node(s)") {
		t.Errorf("%+v", r)
	}
	m.b.Services[statetest.ID(1)] = rpc.GrantsReport{List: s.Roster().Node(statetest.ID(1)).Grants, Grants: []rpc.GrantReport{{Name: "token"}}}
	m.want(Cluster, "grants", "status", "node1")
	m.b.Services[statetest.ID(1)] = rpc.GrantsReport{
		List: s.Roster().Node(statetest.ID(1)).Grants, Grants: []rpc.GrantReport{{Name: "token"}},
		Units: []rpc.UnitReport{{Unit: "app.service", Problem: "this machine does not run systemd", Manual: true}},
	}
	m.want(Cluster, "grants", "status", "node1")
	m.fail(ExitFailed, "not known", Cluster, "grants", "confirm", "nosuch")
	m.want(Cluster, "grants", "confirm")
	for dry, option := range map[bool]string{true: "--dry-run", false: "--yes-do-it"} {
		if r := m.run(Cluster, "grants", "confirm", option); strings.Contains(r.err, "dry run: nothing was changed") != dry {
			t.Errorf("%s: %+v", option, r)
		}
	}
}

// newUnitsMachine gives all nodes a grant that restarts etcd and one without a unit. The function
// sets what a node says of the unit.
func newUnitsMachine(t *testing.T) (*machine, func(node int, s rpc.ServiceReport, due ...rpc.UnitReport)) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, "[grant.etcd]\nto = [\"all\"]\nsecret = \"s\"\nrestart = \"etcd.service\"\n[grant.plain]\nto = [\"all\"]\nsecret = \"s\"\n"))
	st, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	m.b.Services = map[cluster.NodeID]rpc.GrantsReport{}
	return m, func(node int, s rpc.ServiceReport, due ...rpc.UnitReport) {
		s.Unit = "etcd.service"
		m.b.Services[statetest.ID(node)] = rpc.GrantsReport{
			List: st.Roster().Node(statetest.ID(node)).Grants, Grants: []rpc.GrantReport{{Name: "etcd"}, {Name: "plain"}}, Services: []rpc.ServiceReport{s}, Units: due,
		}
	}
}

func TestGrantsStatusOfUnits(t *testing.T) {
	m, report := newUnitsMachine(t)
	active := rpc.ServiceReport{State: rpc.ServiceActive}
	report(1, active)
	if r := m.given("", Cluster, "grants", "status", "node1"); r.code != 0 || !strings.Contains(r.err, "cannot know what their services have loaded: plain\n") {
		t.Errorf("%+v", r)
	}
	if r := m.given("", Cluster, "grants", "status", "node1", "--json"); r.code != 0 || strings.Count(r.out, "loaded_unknown") != 1 {
		t.Errorf("%+v", r)
	}
	report(1, rpc.ServiceReport{State: rpc.ServiceStopped, Died: true})
	report(2, active, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true})
	report(3, active, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true, Blocked: true})
	for node, want := range map[string]string{"node1": "etcd|problem|unit etcd.service ended", "node2": "etcd.service|restart|not restarted", "node3": "etcd.service|blocked|"} {
		if r := m.run(Cluster, "grants", "status", node, "--separator=|", "-o", "grant,status,problem"); r.code != ExitFailed || !strings.Contains(r.out, want) {
			t.Errorf("%s: %+v", node, r)
		}
	}
}

func TestGrantsStatusOfRotations(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, "[authority.etcd]\n[authority.web]\n[grant.tls]\nto = ['tag:none']\ncertificate = 'etcd'\n"))
	m.b.Services = map[cluster.NodeID]rpc.GrantsReport{statetest.ID(1): {}}
	if r := m.run(Cluster, "grants", "status", "node1"); r.code != ExitOK || !strings.Contains(r.err, "Authorities with renew = \"automatic\": web\nAuthorities with renew = \"manual\": etcd\n") {
		t.Errorf("%+v", r)
	}
	if r := m.script(Cluster, "grants", "status", "node1"); r.code != ExitOK || r.err != "" {
		t.Errorf("a script without a rotation: %+v", r)
	}
	for waited, code := range map[time.Duration]int{time.Hour: ExitOK, grants.RotationOverdue + time.Hour: ExitFailed} {
		m.b.Rotations = []grants.Rotation{{
			Authority: "etcd", Phase: grants.PhaseIssue, Since: m.b.Now().Add(-waited), Exposed: true, NeedsStep: true, Command: "the command",
			Awaited: []grants.Awaited{{Node: "node2", Grant: "tls", Reason: "it hangs\x1b[2J"}},
		}}
		r := m.script(Cluster, "grants", "status", "node1")
		for _, want := range []string{"authority etcd waits", "grant tls on node2 (it hangs", "may know the key", "the command\n"} {
			if r.code != code || !strings.Contains(r.err, want) || strings.Contains(r.err, "\x1b") {
				t.Errorf("after %v, want %q: %+v", waited, want, r)
			}
		}
		var got wire.GrantsStatus
		r = m.script(Cluster, "grants", "status", "node1", "--json")
		if err := json.Unmarshal([]byte(r.out), &got); err != nil || r.code != code || len(got.Authorities) != 2 ||
			got.Authorities[0].Overdue != (code != ExitOK) || got.Authorities[0].Rotation.Command != "the command" || got.Authorities[1].Rotation != nil {
			t.Errorf("after %v: %v: %+v", waited, err, r)
		}
	}
}

// TestLossOfRoleNamesRotation: each command prints the job's warning once, also for a script, has the
// entry in its JSON, and exits with 0.
func TestLossOfRoleNamesRotation(t *testing.T) {
	entry := remaining.Entry{
		Holder: remaining.Holder{Kind: remaining.Authority, Name: "etcd"}, Credential: remaining.RootKey, Reason: remaining.KnownRoot,
		Severity: remaining.Listed, Detail: "it waits", Remedy: "the command",
	}
	for _, command := range []string{"demote node2", "demote node2 --dry-run", "modify -O yes node2", "remove node2", "add --readd node2"} {
		m, u, args := peopleMaster(t), succeeds("[]"), strings.Fields(command)
		u.Log = []state.LogLine{{Text: " - WARNING: The " + entry.String()}}
		if err := u.SetRemaining(remaining.List{entry}, cluster.FeatureLevel); err != nil {
			t.Fatal(err)
		}
		m.ends(u)
		var out struct{ Remaining remaining.List }
		r := m.script(Node, append(args, "--json")...)
		if err := json.Unmarshal([]byte(r.out), &out); err != nil || len(out.Remaining) != 1 || r.code != ExitOK || strings.Count(r.err, entry.String()) != 1 {
			t.Errorf("%s: %v: %+v", command, err, r)
		}
		if help := m.want(Node, args[0], "--help"); !regexp.MustCompile(`grants.rst#rotation|under\s+"demote"`).MatchString(help) {
			t.Errorf("%s: %s", command, help)
		}
	}
}
