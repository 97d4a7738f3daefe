package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestGrantsStatusOfRotations(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, "[authority.etcd]\n[authority.web]\n[grant.tls]\nto = ['tag:none']\ncertificate = 'etcd'\n"))
	m.b.Services = map[cluster.NodeID]rpc.GrantsReport{statetest.ID(1): {}}
	if r := m.run(Cluster, "grants", "status", "node1"); r.code != ExitOK || !strings.Contains(r.err, "Authorities with renew = \"automatic\": web\nAuthorities with renew = \"manual\": etcd\n") {
		t.Errorf("%+v", r)
	}
	if r := m.script(Cluster, "grants", "status", "node1"); r.code != ExitOK || r.err != "" {
		t.Errorf("a script without a rotation: %+v", r)
	}
	for waited, code := range map[time.Duration]int{time.Hour: ExitOK, grants.RotationOverdue + time.Hour: ExitFailed} {
		m.b.Rotations = []grants.Rotation{{
			Authority: "etcd", Phase: grants.PhaseIssue, Since: m.b.Now().Add(-waited), Exposed: true, NeedsStep: true, Command: "the command",
			Awaited: []grants.Awaited{{Node: "node2", Grant: "tls", Reason: "it hangs\x1b[2J"}},
		}}
		r := m.script(Cluster, "grants", "status", "node1")
		for _, want := range []string{"authority etcd waits", "grant tls on node2 (it hangs", "may know the key", "the command\n"} {
			if r.code != code || !strings.Contains(r.err, want) || strings.Contains(r.err, "\x1b") {
				t.Errorf("after %v, want %q: %+v", waited, want, r)
			}
		}
		var got wire.GrantsStatus
		r = m.script(Cluster, "grants", "status", "node1", "--json")
		if err := json.Unmarshal([]byte(r.out), &got); err != nil || r.code != code || len(got.Authorities) != 2 ||
			got.Authorities[0].Overdue != (code != ExitOK) || got.Authorities[0].Rotation.Command != "the command" || got.Authorities[1].Rotation != nil {
			t.Errorf("after %v: %v: %+v", waited, err, r)
		}
	}
}

// TestLossOfRoleNamesRotation: each command prints the job's warning once, also for a script, has the
// entry in its JSON, and exits with 0.
func TestLossOfRoleNamesRotation(t *testing.T) {
	entry := remaining.Entry{
		Holder: remaining.Holder{Kind: remaining.Authority, Name: "etcd"}, Credential: remaining.RootKey, Reason: remaining.KnownRoot,
		Severity: remaining.Listed, Detail: "it waits", Remedy: "the command",
	}
	for _, command := range []string{"demote node2", "demote node2 --dry-run", "modify -O yes node2", "remove node2", "add --readd node2"} {
		m, u, args := peopleMaster(t), succeeds("[]"), strings.Fields(command)
		u.Log = []state.LogLine{{Text: " - WARNING: The " + entry.String()}}
		if err := u.SetRemaining(remaining.List{entry}, cluster.FeatureLevel); err != nil {
			t.Fatal(err)
		}
		m.ends(u)
		var out struct{ Remaining remaining.List }
		r := m.script(Node, append(args, "--json")...)
		if err := json.Unmarshal([]byte(r.out), &out); err != nil || len(out.Remaining) != 1 || r.code != ExitOK || strings.Count(r.err, entry.String()) != 1 {
			t.Errorf("%s: %v: %+v", command, err, r)
		}
		if help := m.want(Node, args[0], "--help"); !regexp.MustCompile(`grants.rst#rotation|under\s+"demote"`).MatchString(help) {
			t.Errorf("%s: %s", command, help)
		}
	}
}
