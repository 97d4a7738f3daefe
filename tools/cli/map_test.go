package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
)

func TestMap(t *testing.T) {
	m := threeNodes(t)
	s, _ := m.b.State()
	out := m.want(Cluster, "map")
	for _, want := range []string{
		"Cluster: lab.test (", fmt.Sprintf("Map: version 1.%d, issued 2026-11-22 13:", s.Head().Version.Version),
		"Hash: " + s.Head().Hash.String() + "\n", "Master: node1.lab.test\n", "Lease: 2m for RPC (strict afterwards), 24h for SSH keys\n",
		"Recovery: with 1 of 1 keys\n",
		"\nnode1.lab.test master           voter     1.", " 1.2s ago Y     Y\n",
		"\nnode2.lab.test master-candidate candidate ?", "\nnode3.lab.test offline          -         ?",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

// The command prints why a node is not reachable, with control characters escaped.
func TestMapTellsProblems(t *testing.T) {
	m := threeNodes(t)
	want := "node2.lab.test did not answer the master's last call: dial 10.77.0.2:1811: connection refused\\u001b[2J\n"
	if r := m.run(Cluster, "map"); r.code != ExitOK || r.err != want {
		t.Errorf("%+v", r)
	}
	var got wire.Map
	m.wantJSON(&got, Cluster, "map", "--json")
	if got.Nodes[0].Problem != "" || !strings.Contains(got.Nodes[1].Problem, "refused") {
		t.Errorf("%+v", got.Nodes)
	}
}

// A node that is not the master does not know which maps are confirmed, and says so.
func TestMapOfAnotherCandidate(t *testing.T) {
	m := master(t, 2)
	if r := m.run(Cluster, "map"); r.code != ExitOK || !strings.Contains(r.out, "? ") || !strings.Contains(r.err, "Only the master knows") {
		t.Errorf("%+v", r)
	}
}

// Fields that other programs use.
func TestMapJSON(t *testing.T) {
	m := threeNodes(t)
	var got map[string]any
	m.wantJSON(&got, Cluster, "map", "--json")
	for _, k := range strings.Fields("cluster epoch version hash issued lease_seconds policy ssh_reach master candidates nodes") {
		if _, ok := got[k]; !ok {
			t.Errorf("%s is missing", k)
		}
	}
	candidate := got["candidates"].([]any)[0].(map[string]any)
	for _, k := range strings.Fields("uuid name address voter client signing ssh") {
		if _, ok := candidate[k]; !ok {
			t.Errorf("candidates[].%s is missing", k)
		}
	}
	node := got["nodes"].([]any)[0].(map[string]any)
	for _, k := range strings.Fields("uuid name role version hash age_seconds fresh reachable") {
		if _, ok := node[k]; !ok {
			t.Errorf("nodes[].%s is missing", k)
		}
	}
	hex := regexp.MustCompile(`^[0-9a-f]{64}$`)
	for _, digest := range []any{got["hash"], node["hash"], candidate["client"].([]any)[0]} {
		if !hex.MatchString(fmt.Sprint(digest)) {
			t.Errorf("%v is no digest", digest)
		}
	}
	if node["role"] != "master" || got["lease_seconds"] != 120.0 || got["issued"] == "" || node["age_seconds"] != 1.2 {
		t.Errorf("%v", got)
	}
}

// Whoever asks for certain columns gets nothing else.
func TestMapForScripts(t *testing.T) {
	m := master(t, 2)
	if out := m.want(Cluster, "map", "--no-headers", "-o", "name,vote"); out != "node1.lab.test voter\nnode2.lab.test -\n" {
		t.Errorf("%q", out)
	}
	m.fail(ExitUnknownField, "Unknown field 'size'", Cluster, "map", "-o", "size")
}
