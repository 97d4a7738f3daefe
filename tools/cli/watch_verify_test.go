package cli

import (
	"testing"

	"rolekey/masterd/state"
)

// TestWatchEndsAsVerifyDoes also checks that "gnt-job wait" looks only at the job's status.
func TestWatchEndsAsVerifyDoes(t *testing.T) {
	missed := []state.Unreachable{{Node: "node2.lab.test"}}
	for name, c := range map[string]struct {
		result      string
		unreachable []state.Unreachable
		want, wait  int
	}{
		"no errors":                    {"true", nil, ExitOK, ExitOK},
		"errors":                       {"false", nil, ExitFailed, ExitOK},
		"a repair misses a node":       {"false", missed, ExitFailed, ExitPending},
		"that node's error is ignored": {"true", missed, ExitOK, ExitPending},
	} {
		m := master(t, 2)
		u := succeeds(c.result)
		if c.unreachable != nil {
			u.Unreachable = &c.unreachable
		}
		m.ends(u)
		if r := m.run(Cluster, "verify", "--repair"); r.code != c.want {
			t.Fatalf("%s: verify: %+v, want the exit code %d", name, r, c.want)
		}

		const job = "1"
		for _, args := range [][]string{{"watch", job}, {"watch", "--json", job}, {"watch", job, job}} {
			if r := m.run(Job, args...); r.code != c.want {
				t.Errorf("%s: %q: %+v, want the exit code %d", name, args, r, c.want)
			}
		}
		if r := m.run(Job, "wait", job); r.code != c.wait {
			t.Errorf("%s: wait: %+v, want the exit code %d", name, r, c.wait)
		}
	}
}
