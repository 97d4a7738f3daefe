package cli

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestExportAuthorizedKeys(t *testing.T) {
	m := master(t, 4)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	m.b.AddScopedPeople()
	for i, a := range []state.Admin{
		{Name: "bob", From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, Until: time.Date(2097, 3, 1, 18, 0, 0, 0, time.UTC)},
		{Name: "eve", Until: statetest.Epoch},
	} {
		a.SSH = []cluster.SSHKey{statetest.SSHKey(30+i, a.Name)}
		m.b.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	}
	for options, want := range map[string][]string{
		"":             {"alice", "bob", "bob"},
		"--node node2": {"alice", "bob", "bob", "dana"},
		"--node node3": {"alice", "bob", "bob"}, // it has the tag, but is master capable
		"--node node4": {"alice", "bob", "bob"},
	} {
		r := m.run(Cluster, append([]string{"admin", "export", "--authorized-keys"}, strings.Fields(options)...)...)
		var names []string
		for line := range strings.Lines(r.out) {
			before, _, _ := strings.Cut(line, " (exported from Rolekey")
			names = append(names, before[strings.LastIndexByte(before, ' ')+1:])
		}
		if r.code != 0 || !slices.Equal(names, want) || !strings.Contains(r.out, "\n"+`from="192.0.2.0/24",expiry-time="20970301180000Z" ssh-ed25519 `) {
			t.Errorf("%q: %+v", options, r)
		}
		if !strings.Contains(r.err, "outlast the removal") || !strings.Contains(r.err, "Left out: eve SHA256:") {
			t.Errorf("%q: %s", options, r.err)
		}
	}
	m.fail(ExitFailed, "not known", Cluster, "admin", "export", "--authorized-keys", "--node", "node9")
	m.fail(ExitFailed, "--node", Cluster, "admin", "export", "--authorized-keys", "--node", "")
	m.fail(ExitFailed, "only with --authorized-keys", Cluster, "admin", "export", "--node", "node2")
}
