package cli

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tools/internal/cli/nodes"
)

// isolateNode2 puts node 2 into dana's scope tag:db.
func (m *machine) isolateNode2() {
	id := statetest.ID(2)
	dana := state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(1, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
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

func TestAddWithTags(t *testing.T) {
	m := master(t, 2)
	m.fail(ExitFailed, "feature level 7", Node, "add", "--tags", "db", "node9.lab.test")
	m.isolateNode2()
	m.fail(ExitFailed, "--tags", Node, "add", "--tags", "a b", "node9.lab.test")
	var got nodes.AddReport
	m.wantJSON(&got, Node, "add", "--json", "--master-capable=no", "--tags", "web,db", "--tags", "db", "node9.lab.test")
	if !slices.Equal(got.Tags, []string{"db", "web"}) {
		t.Errorf("tags %q", got.Tags)
	}
	m.b.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)})
	m.fail(ExitFailed, "is or was in a scope", Node, "add", "--master-capable=yes", "node2.lab.test")
	if r := m.run(Node, "add", "node2.lab.test"); r.code != ExitOK || !strings.Contains(r.err, "joins with master_capable=no") {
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
	if r := m.run(Cluster, "grants", "status"); !strings.Contains(r.err, "scopes with tag:db give no access there. To give it, run gnt-cluster grants confirm node2") {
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
