package health

import (
	"errors"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestRefusedLossAdvisesTheProgramThatDecidesRoles(t *testing.T) {
	voters := []cluster.NodeID{statetest.ID(1), statetest.ID(2), statetest.ID(3)}
	v := roles.View{Leader: voters[0], MapVoters: voters, RaftVoters: voters, Reachable: func(id cluster.NodeID) bool { return id != voters[2] }}
	s := newFacts(t).State
	for want, ganeti := range map[string]*state.Ganeti{
		": gnt-node modify --offline=yes --auto-promote NODE":           nil,
		": /usr/sbin/gnt-node modify --offline=yes --auto-promote NODE": {Mode: cluster.GanetiFull},
	} {
		s.Ganeti = ganeti
		refusal, ok := errors.AsType[*roles.PrereqError](CheckLoss(s, v, voters[1], s.NameOf))
		if !ok || !strings.HasSuffix(refusal.Hint, want) {
			t.Errorf("got %#v, want a hint that ends with %q", refusal, want)
		}
	}
}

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
