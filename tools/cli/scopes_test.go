package cli

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

func TestScopesAreShown(t *testing.T) {
	m := master(t, 3)
	m.b.AddScopedPeople()
	s, _ := m.b.State()
	m.b.Confirm(rapi.NodeStatus{Node: statetest.ID(2), Version: s.Head().Version, Reachable: true})
	for command, wanted := range map[string][]string{
		"admin list":                               {"Until On Nodes", "never all 3", "never tag:db 1 (1 excluded)"},
		"admin show dana":                          {"Scope: tag:db Nodes: 1 Root on: - node2.lab.test", "gnt-node modify --master-capable=no node3.lab.test"},
		"admin show dana --json":                   {`"on": [ "tag:db" ]`, `"reason": "master-capable"`},
		"admin list --node node2":                  {"dana person Y anywhere never the scope has tag:db", "node1.lab.test node Y"},
		"admin list --node node2 --json":           {`"current": true`, `"selector": "tag:db"`},
		"admin list --node node2 -o name,selector": {"alice - dana tag:db"},
		"map": {"Format: 4", "Scopes: - nodes: 1, people: 1"},
	} {
		out := strings.Join(strings.Fields(m.want(Cluster, strings.Fields(command)...)), " ")
		for _, want := range wanted {
			if !strings.Contains(out, want) {
				t.Errorf("%s lacks %q: %s", command, want, out)
			}
		}
	}
	r := m.run(Cluster, "admin", "list", "--node", "node3")
	if r.code != ExitPending || !strings.Contains(r.out, "node is excluded") || !strings.Contains(r.err, "--master-capable=no node3.lab.test") || !strings.Contains(r.err, "may admit others") {
		t.Errorf("a node without the map: %+v", r)
	}
	m.fail(ExitFailed, "Node 'nosuch' not known", Cluster, "admin", "list", "--node", "nosuch")
	m.fail(ExitFailed, "empty", Cluster, "admin", "list", "--node", "")
}

func TestScopeIsSent(t *testing.T) {
	m := master(t, 3)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	var op map[string]any
	m.b.OnSubmit = func(id int64, got map[string]any) {
		op = got
		u := succeeds(`[["on","tag:db"],["scope","{\"node_count\":7}"]]`)
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	for options, want := range map[string]string{"--on tag:db --on node:a": "[tag:db node:a]", "--on all": "[]", "--until never": "<nil>"} {
		out := m.want(Cluster, strings.Fields("admin modify dana --json "+options)...)
		if fmt.Sprint(op["on"]) != want || !strings.Contains(out, `"node_count": 7`) {
			t.Errorf("%s: %v\n%s", options, op, out)
		}
	}
}

// isolateNode2 puts node 2 into dana's scope tag:db.
func (m *machine) isolateNode2() {
	id := statetest.ID(2)
	dana := state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(1, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "dana", Set: &dana})
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: id, Flags: &state.FlagPatch{MasterCapable: new(false)}, Isolate: true, AddTags: []string{"db"}})
	s, _ := m.b.State()
	m.b.Do(state.KindNodeIsolation, state.NodeIsolation{Node: id, Serial: s.Node(id).Serial})
}

func TestMarkedNodeBecomesCapableAfterAQuestion(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := master(t, 3)
	m.isolateNode2()
	if info := m.want(Node, "info", "node2"); !strings.Contains(info, "isolation: complete") || !strings.Contains(info, "was in a scope: True") {
		t.Error(info)
	}
	var forced []any
	m.b.OnSubmit = func(id int64, op map[string]any) {
		forced = append(forced, op["force"])
		u := succeeds(`[["master_capable","True"]]`)
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	for answer, want := range map[string]int{"": ExitDeclined, "yes\n": ExitOK} {
		var out, errs bytes.Buffer
		code := m.runAs(func(a *app) { a.run.In = strings.NewReader(answer) }, &out, &errs, Node, "modify", "--master-capable=yes", "-y", "node2") // -y must not answer
		if code != want || !strings.Contains(errs.String(), "is or was in a scope") {
			t.Errorf("%q: exit code %d, %q", answer, code, errs.String())
		}
	}
	m.want(Node, "modify", "--master-capable=yes", "--force", "node2")
	m.want(Node, "modify", "--master-capable=yes", "--dry-run", "node2")
	m.want(Node, "modify", "--master-capable=yes", "node3")
	if !slices.Equal(forced, []any{true, true, true, false}) {
		t.Errorf("force: %v", forced)
	}
}

func TestPendingIsolationIsNamed(t *testing.T) {
	m := master(t, 2)
	m.ends(succeeds(`[["master_capable","False"],["incomplete","node2.lab.test"]]`))
	if r := m.run(Node, "modify", "--master-capable=no", "node2"); r.code != ExitPending || !strings.Contains(r.err, "not complete on node2.lab.test") {
		t.Errorf("%+v", r)
	}
	r := m.run(Node, "modify", "--master-capable=no", "--json", "node2")
	if text := strings.Join(strings.Fields(r.out), ""); r.code != ExitPending || !strings.Contains(text, `"changes":[["master_capable","False"]]`) || !strings.Contains(text, `"incomplete":["node2.lab.test"]`) {
		t.Errorf("%+v", r)
	}
}

// TestConfirmNamesScopes in a cluster without grants.
func TestConfirmNamesScopes(t *testing.T) {
	m := master(t, 2)
	m.isolateNode2()
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	m.b.Do(state.KindJobSubmit, state.SubmitOp(opcode.Op{Body: []byte(`{"OP_ID":"OP_TAGS_SET","rapi":true}`), Summary: "tags"}))
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}, Job: &state.JobUpdate{ID: 1, Status: state.JobSuccess}})
	if r := m.run(Cluster, "grants", "status"); !strings.Contains(r.err, "scopes with tag:db give no access there. If that is right, run gnt-cluster grants confirm node2") {
		t.Errorf("%+v", r)
	}
	m.ends(succeeds("null"))
	for _, args := range [][]string{{"grants", "confirm", "--dry-run"}, {"grants", "confirm"}} {
		if out := m.want(Cluster, args...); !strings.Contains(out, "node2.lab.test +root:dana") {
			t.Errorf("%q: %q", args, out)
		}
	}
	if s, _ := m.b.State(); len(s.HeadMap().ListPeopleOn(statetest.ID(2))) != 1 {
		t.Error("dana is not root on node2")
	}
}
