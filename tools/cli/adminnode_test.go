package cli

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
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
