package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

const (
	utcSpread   = "effective on 1 of 2 nodes; node2.lab.test unreachable, RPC lease ends 2026-11-22T14:03:12Z, sshd expiry no bound"
	localSpread = "effective on 1 of 2 nodes; node2.lab.test unreachable, RPC lease ends 2026-11-22 15:03:12 +0100, sshd expiry no bound\n"
)

// removeWithNodeDown returns the result of a removal that node2 has not confirmed.
func removeWithNodeDown(t *testing.T) state.JobUpdate {
	until := time.Date(2026, 11, 22, 14, 3, 12, 0, time.UTC)
	u := succeeds(`[["ssh_key_removed","SHA256:x"],["certificate","none"],["recipient","none"]]`)
	u.Progress = []string{utcSpread}
	u.Unreachable = &[]state.Unreachable{{Node: "node2.lab.test", RPCUntil: &until, SSHUntil: &until}}
	err := u.SetRemaining(remaining.List{{
		Holder: remaining.Holder{Kind: remaining.Person, Name: "bob"}, Credential: remaining.SSHKey, Node: "node2.lab.test",
		Reason: remaining.Unreachable, Severity: remaining.Open, Detail: "the node is down", Until: &until, Remedy: "noded deny bob",
	}}, cluster.FeatureLevel)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestRemovalWithNodeDownIsOnePoint(t *testing.T) {
	m := peopleMaster(t)
	m.ends(removeWithNodeDown(t))
	const want = `Removed administrator bob (SSH key SHA256:x, certificate, recipient key). Revoked access may still work on node2.lab.test.
ERROR: node2.lab.test; person bob: a revoked SSH key may still work on a node that does not answer
  - node2.lab.test: RPC trust expires: 2026-11-22 15:03:12 +0100; SSH trust expires: 2026-11-22 15:03:12 +0100; it does not answer
  - the node is down
  This ends by 2026-11-22 15:03:12 +0100.
  Advice: noded deny bob.
The cluster keeps trying; you need not repeat the command.
`
	for _, run := range []func(Program, ...string) result{m.run, m.script} {
		if r := run(Cluster, "admin", "remove", "bob"); r.code != ExitPending || r.err != want {
			t.Errorf("exit code %d:\n%s", r.code, r.err)
		}
	}
}

// TestSpreadIsNotLost: the job's line about the nodes is printed if the command's report does
// not say the same.
func TestSpreadIsNotLost(t *testing.T) {
	m, u := peopleMaster(t), removeWithNodeDown(t)
	u.Progress = []string{strings.Replace(utcSpread, "nodes;", "nodes that are online; offline and not counted: node3;", 1)}
	m.ends(u)
	if r := m.script(Cluster, "admin", "remove", "bob"); !strings.Contains(r.err, "not counted: node3\n") || regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`).MatchString(r.err) {
		t.Errorf("with an offline node:\n%s", r.err)
	}
	m.ends(state.JobUpdate{Status: state.JobError, Error: new("it broke"), Progress: []string{utcSpread}})
	if r := m.script(Cluster, "admin", "remove", "bob"); r.code != ExitFailed || !strings.HasPrefix(r.err, localSpread) {
		t.Errorf("after a failure:\n%s", r.err)
	}
}

func TestRepeatedWarningIsPrintedOnce(t *testing.T) {
	m, u := master(t, 2), succeeds(`[]`)
	warning := state.LogLine{Text: " - WARNING: Hooks were not run on node node2"}
	u.Log = []state.LogLine{warning, warning}
	m.ends(u)
	if r := m.script(Node, "remove", "node2"); r.err != "WARNING: Hooks were not run on node node2\n" {
		t.Errorf("%+v", r)
	}
}

func TestFailedVerifyEndsWithItsResult(t *testing.T) {
	m := master(t, 2)
	m.ends(succeeds(`false`))
	if r := m.script(Cluster, "verify"); r.code != ExitFailed || r.err != "1 job(s) failed while verifying the cluster.\n" {
		t.Errorf("%+v", r)
	}
}
