package cli

import (
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
)

// TestNodesThatAnswerAreNotUnreachable: the answers of such nodes are shown by the command,
// in its JSON, and in the job.
func TestNodesThatAnswerAreNotUnreachable(t *testing.T) {
	m := master(t, 2)
	u := succeeds(`[["offline","True"]]`)
	u.Unreachable = &[]state.Unreachable{
		{Node: "node7.lab.test"}, {Node: "node8.lab.test", Answer: "apply: no space left on device"}, {Node: "node9.lab.test", Code: "busy", Answer: "too many calls"},
	}
	m.ends(u)
	r := m.run(Node, "modify", "-O", "yes", "node2")
	for _, want := range []string{
		"not yet in force on 3 nodes.", "node7.lab.test: RPC trust expires: no bound; SSH trust expires: no bound; it does not answer\n",
		"no bound; it answers: apply: no space left on device\n", "no bound; it refuses: too many calls (busy)\n",
	} {
		if r.code != ExitPending || !strings.Contains(r.err, want) {
			t.Errorf("code %d, %q is missing in\n%s", r.code, want, r.err)
		}
	}
	if r := m.run(Node, "modify", "--json", "-O", "yes", "node2"); !strings.Contains(r.out, `"code": "busy"`) || strings.Count(r.out, `"answer"`) != 2 {
		t.Errorf("%s", r.out)
	}
	if got := m.want(Job, "info", "2"); !strings.Contains(got, "; it refuses: too many calls (busy)") {
		t.Errorf("%s", got)
	}
}

// TestOnlyServicesAreLate: a node that follows the map is not said to trust the old one.
func TestOnlyServicesAreLate(t *testing.T) {
	m := master(t, 2)
	u, ended, ends := succeeds(`null`), time.Now().Add(-time.Minute), time.Now().Add(time.Hour)
	u.Unreachable = &[]state.Unreachable{{Node: "node2.lab.test", Answer: "disk full", RPCUntil: &ended, SSHUntil: &ended, GrantsUntil: &ends}}
	m.ends(u)
	if r := m.run(Node, "modify", "-O", "yes", "node2"); r.code != ExitPending || strings.Contains(r.err, "RPC trust") || !strings.Contains(r.err, " node2.lab.test: it answers: disk full; its certificates for services expire at ") {
		t.Errorf("%+v", r)
	}
}
