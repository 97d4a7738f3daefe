package health

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
)

func TestGoneCandidateOfGanetiIsSetOfflineThereFirst(t *testing.T) {
	for _, c := range []struct {
		isCandidate bool
		role        cluster.GanetiRole
		inGaneti    bool
		command     string
	}{
		{true, cluster.GanetiCandidate, true, "gnt-node modify --offline=yes node2"},
		{true, cluster.GanetiRegular, false, "gnt-node modify --offline=yes --auto-promote node2"},
		{true, "", false, "gnt-node modify --offline=yes --auto-promote node2"},
		{false, cluster.GanetiCandidate, false, "gnt-node modify --offline=yes node2"},
	} {
		n := &state.Node{Name: "node2"}
		n.Flags.MasterCandidate = c.isCandidate
		n.Ganeti.Role = c.role
		for _, got := range append(Unreachable.ListRemedies(n), AdviseIfGone(n, false)) {
			text := textform.FormatRemedies([]finding.Remedy{got})
			if got.Command != c.command || strings.Contains(text, "/usr/sbin/gnt-node modify --offline=yes --auto-promote node2") != c.inGaneti {
				t.Errorf("got %q, want %+v", text, c)
			}
		}
	}
}
