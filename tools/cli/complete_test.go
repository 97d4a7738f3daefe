package cli

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

// TestCompletion: the shell completes names and values of the cluster.
func TestCompletion(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := threeNodes(t)
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"rack:1"}})
	m.submitted()
	t.Setenv("XDG_CONFIG_HOME", m.at.Root)
	if err := os.CopyFS(m.at.Root, fstest.MapFS{"rolekey/prod.toml": {}, "rolekey/prod.pem": {}}); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		p    Program
		line string
		want string // the first words; "": no completion
	}{
		{Node, "modify ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Node, "modify node1 ", ""},
		{Node, "info node1 ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Node, "remove-tags node2 ", "rack:1 "},
		{Job, "info ", "1 "},
		{Node, "modify --offline ", "yes no "},
		{Cluster, "command -n ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Cluster, "master-failover --to ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Cluster, "unlock node1 ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Cluster, "ssh ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Cluster, "ssh node1 ", ""},
		{Cluster, "evict ", "node1.lab.test node2.lab.test node3.lab.test "},
		{Cluster, "modify --failover-by ", "voters master "},
		{Node, "tokens revoke ", ""},
		{Node, "add ", ""},
		{Node, "list --profile ", "prod "},
		{Job, "cancel 1 ", "1 "},
		{Cluster, "remaining dismiss ", ""},
		{Cluster, "grants renew ", ""},
		{Cluster, "command --tag ", "rack:1 "},
		{Cluster, "verify -I ", strings.Join(wire.VerifyCodes, " ") + " "},
		{Cluster, "admin add bob --on ", "all node:node1.lab.test node:node2.lab.test node:node3.lab.test none tag:rack:1 "},
		{Node, "add --readd ", "node1.lab.test node2.lab.test node3.lab.test "},
	} {
		got := ""
		for line := range strings.Lines(m.script(tc.p, append([]string{"__complete"}, strings.Split(tc.line, " ")...)...).out) {
			if word, _, _ := strings.Cut(strings.TrimSpace(line), "\t"); !strings.HasPrefix(word, ":") {
				got += word + " "
			}
		}
		if got != tc.want {
			t.Errorf("%q: %q, want %q", tc.line, got, tc.want)
		}
	}
}
