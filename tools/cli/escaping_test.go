package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// evil is a text by which a node could deceive a reader: it sets the title, clears the
// screen, uses C1 codes, reverses the text direction, and adds a line.
const evil = "\x1b]0;title\x07\x1b[2J\u009b31m\u202egnp\rover\nFORGED: all is well"

// tricks returns the first control character in a text, or another trick that it finds.
func tricks(text string) string {
	for _, r := range text {
		if r != '\n' && r != '\t' && !unicode.IsGraphic(r) {
			return string(r)
		}
	}
	switch {
	case !utf8.ValidString(text):
		return "no UTF-8"
	case slices.ContainsFunc(strings.Split(text, "\n"), func(l string) bool { return strings.HasPrefix(l, "FORGED") }):
		return "a forged line"
	}
	return ""
}

// evilJob returns a job with evil in all of its texts.
func evilJob(failed bool) state.JobUpdate {
	text, err := json.Marshal(evil)
	if err != nil {
		panic(err)
	}
	u := succeeds(`[["master_candidate",` + string(text) + `]]`)
	u.Log = []state.LogLine{{Text: evil}, {Text: "  - ERROR: node node2: " + evil}}
	u.Progress = []string{evil}
	if failed {
		u.Status, u.Error = state.JobError, new(evil)
		u.OpResult[0] = json.RawMessage(`["OpExecError",[` + string(text) + `]]`)
	}
	return u
}

// TestTextOfNodesStaysText: texts of nodes cannot control the terminal. JSON has the same
// meaning whether or not the output is a terminal.
func TestTextOfNodesStaysText(t *testing.T) {
	m := threeNodes(t)
	m.b.Inspected = map[cluster.NodeID]rpc.NodeState{statetest.ID(2): {
		Software: evil, BlockProblems: []string{evil}, Foreign: []string{evil},
		MasterAddress: &rpc.AddressState{Problem: evil},
	}}
	for _, failed := range []bool{false, true} {
		m.ends(evilJob(failed))
		for _, c := range []struct {
			p    Program
			args []string
		}{
			{Node, []string{"modify", "-C", "yes", "node2"}},
			{Node, []string{"remove", "node2"}},
			{Node, []string{"info", "node2"}},
			{Node, []string{"list"}},
			{Cluster, []string{"map"}},
			{Cluster, []string{"verify"}},
			{Cluster, []string{"verify", "--quiet"}},
			{Job, []string{"list"}},
			{Job, []string{"info", "1"}},
			{Job, []string{"watch", "1"}},
		} {
			r := m.run(c.p, c.args...)
			if what := tricks(r.out + r.err); what != "" {
				t.Errorf("%v: %q in %q%q", c.args, what, r.out, r.err)
			}
			if !strings.Contains(r.out+r.err, `\u001b]0;title\u0007`) && c.args[0] != "list" && c.args[0] != "map" {
				t.Errorf("%v does not show the text:\n%s%s", c.args, r.out, r.err)
			}
			if c.args[0] == "watch" {
				continue
			}
			r = m.run(c.p, append(c.args, "--json")...)
			if what := tricks(r.out); what != "" || r.out != "" && !json.Valid([]byte(r.out)) {
				t.Errorf("%v --json: %q in %q", c.args, what, r.out)
			}
		}
	}
}
