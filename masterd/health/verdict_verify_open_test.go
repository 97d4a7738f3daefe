package health

import (
	"fmt"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestOpenFindingFollowsItsNode(t *testing.T) {
	const again = "to check again: gnt-cluster verify"
	node3 := statetest.ID(3)
	setOffline := func(s *site) {
		s.Do(state.KindNodeChange, state.NodeChange{Node: node3, Flags: &state.FlagPatch{Offline: new(true)}})
	}

	for name, c := range map[string]struct {
		check  state.VerifyCheck // empty for a result that was stored below state.LevelOpenFindings
		change func(*site)
		want   string
	}{
		"no change":          {state.CheckKeyCopies, func(*site) {}, "error [node3.lab.test] " + again},
		"an optional check":  {state.CheckUnknownKey, func(*site) {}, "error [node3.lab.test] " + again + " --failing-logins"},
		"offline":            {state.CheckKeyCopies, setOffline, "warning [node3.lab.test] to check again when the node is online: gnt-cluster verify"},
		"offline, old level": {"", setOffline, "warning [node3.lab.test] to check again when the node is online: gnt-cluster verify"},
		"removed":            {state.CheckKeyCopies, func(s *site) { s.Do(state.KindNodeRemove, state.NodeRemove{Node: node3}) }, ""},
		"added again":        {state.CheckKeyCopies, func(s *site) { s.S.Node(node3).Incarnation++ }, ""},
		"renamed": {state.CheckKeyCopies, func(s *site) {
			s.Do(state.KindNodeAddress, state.NodeAddress{Node: node3, Name: new(cluster.Name("new.lab.test"))})
		}, "error [new.lab.test] " + again},
	} {
		s := &site{Lab: statetest.New(t)}
		s.Add(2)
		s.Add(3)
		s.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelOpenFindings})

		f := finding.Finding{Code: "ENODEKEY", Severity: finding.Error, Subjects: finding.AboutNode(s.S.NameOf(node3), ""), Text: "has a copy"}
		if c.check == "" {
			s.verify(finding.List{f})
		} else {
			s.verify(nil)
			s.S.LastVerify.Open = state.OpenFindings{{Check: c.check, Node: s.S.Node(node3).AsMember(), Finding: f}}
		}
		c.change(s)

		whole, public := s.judge()
		for _, v := range []Verdict{whole, public} {
			got := ""
			for _, f := range v.Findings.SelectCode(f.Code) {
				got += fmt.Sprintf("%s %s %s: %s", f.Severity, f.ListNames(finding.KindNode), f.Remedies[0].Condition, f.Remedies[0].Command)
				if v.Level != f.Severity {
					t.Errorf("%s: got the level %s, want %s", name, v.Level, f.Severity)
				}
			}
			if got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}
