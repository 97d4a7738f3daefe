package cli

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// newUnitsMachine gives all nodes a grant that restarts etcd and one without a unit. The function
// sets what a node says of the unit.
func newUnitsMachine(t *testing.T) (*machine, func(node int, s rpc.ServiceReport, due ...rpc.UnitReport)) {
	m := granting(t)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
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

func TestGrantsAllowRestart(t *testing.T) {
	m, report := newUnitsMachine(t)
	if r := m.given("", Cluster, "grants", "allow-restart", "etcd"); r.code != 0 || !strings.Contains(r.err, "Nothing is changed") {
		t.Errorf("%+v", r)
	}
	for i := 1; i <= 2; i++ {
		report(i, rpc.ServiceReport{State: rpc.ServiceActive}, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true})
	}
	report(3, rpc.ServiceReport{State: rpc.ServiceStopped})
	for _, c := range [][2]string{
		{"--dry-run", "etcd.service would restart on node1.lab.test, node2.lab.test, one at a time, although:\n  the unit is down on node3.lab.test\n"},
		{"--dry-run=false", "etcd.service restarts on node1"},
		{"--json", `"ignored"`},
	} {
		r := m.given("", Cluster, "grants", "allow-restart", "etcd", c[0])
		st, err := m.b.State()
		if err != nil || r.code != 0 || !strings.Contains(r.out, c[1]) || (len(st.Restarts) == 0) != (c[0] == "--dry-run") {
			t.Errorf("%s: %+v, %v", c[0], r, err)
		}
	}
	m.fail(ExitFailed, "no grant restarts", Cluster, "grants", "allow-restart", "sshd")
}
