package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"rolekey/internal/testing/suite"
	"rolekey/masterd/state"
)

// TestOverviewsAreForTerminalsOnly: pipes, and tables that an option asks for, keep the released form.
func TestOverviewsAreForTerminalsOnly(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := rapiMaster(t, 2)
	m.submitted()
	m.b.Do(state.KindJobSubmit, state.JobSubmit{
		Ops: []json.RawMessage{json.RawMessage(`{"OP_ID":"OP_CLUSTER_ADMIN","name":"bob","remove":true}`)}, Summary: []string{"CLUSTER_ADMIN(bob)"},
	})
	for _, c := range []struct {
		p                    Program
		args, terminal, pipe string
	}{
		{Job, "list", `^ID Submitted By Status Action 1 20.* node remove node2 2 .* admin remove bob$`, `^ID Status Summary 1 queued NODE_REMOVE`},
		{Job, "list --no-headers", `^1 queued NODE_REMOVE`, `^1 queued NODE_REMOVE`},
		{Cluster, "admin ls", `^Name On Nodes From Until SSHKeys`, `^Name Permission CertEnds Digest SSHKeys From Until`},
		{Node, "info node1", `^- Node name: \S+ health: .* role: master, voter`, `^- Node name: \S+ primary ip: `},
		{Node, "info -v node1", `offline: no .* ssh host keys`, `offline: False .* ssh host keys`},
	} {
		args := strings.Fields(c.args)
		for _, pair := range [][2]string{{c.terminal, m.runOnTerminal(c.p, args...)}, {c.pipe, m.want(c.p, args...)}} {
			if !regexp.MustCompile(pair[0]).MatchString(strings.Join(strings.Fields(pair[1]), " ")) {
				t.Errorf("%s: want %s in\n%s", c.args, pair[0], pair[1])
			}
		}
	}
}

func TestWrongFieldGetsASuggestion(t *testing.T) {
	m := rapiMaster(t, 1)
	m.fail(ExitUnknownField, "did you mean --json?", Cluster, "admin", "list", "-o", "json")
	for field, want := range map[string]string{"json": "--json", "csv": "--separator", "nmae": "name"} {
		if r := m.run(Node, "list", "-o", field); r.code != ExitUnknownField || !strings.Contains(r.err, "did you mean "+want+"?") {
			t.Errorf("-o %s: %+v", field, r)
		}
	}
}
