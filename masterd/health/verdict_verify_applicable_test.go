package health

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestFindingEndsWhenItsCheckDoesNotApply: no verify runs after the change. Node 2 is a candidate.
func TestFindingEndsWhenItsCheckDoesNotApply(t *testing.T) {
	key := statetest.SSHKey(1, "alice")
	demote := func(s *site) {
		s.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	}
	forbid := func(s *site) {
		s.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: new(cluster.ReachNone)}})
	}
	removeNode3 := func(s *site) { s.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)}) }
	removeAlice := func(s *site) { s.Do(state.KindAdmin, state.AdminChange{Name: "alice"}) }

	for name, c := range map[string]struct {
		check  state.VerifyCheck
		peer   int
		key    string
		change func(*site)
		stays  bool
	}{
		"keys of a demoted candidate":   {check: state.CheckCandidate, change: demote},
		"logins of a demoted candidate": {check: state.CheckFailedLogins, peer: 2, change: demote},
		"a copy on a demoted candidate": {check: state.CheckKeyCopies, change: demote, stays: true},
		"a login under ssh_reach=none":  {check: state.CheckLogin, change: forbid},
		"any key under ssh_reach=none":  {check: state.CheckUnknownKey, change: forbid, stays: true},
		"gossip with a removed peer":    {check: state.CheckGossip, peer: 3, change: removeNode3},
		"a removed witness":             {check: state.CheckUnknownKey, peer: 3, change: removeNode3, stays: true},
		"a line of a removed person":    {check: state.CheckRootKeys, key: key.Fingerprint(), change: removeAlice},
	} {
		s := &site{Lab: statetest.New(t)}
		s.Add(2)
		s.Add(3)
		s.Promote(2)
		s.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelOpenFindings})
		s.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}}})

		n := s.S.Node(statetest.ID(2))
		f := finding.Finding{Code: "ENODEKEY", Severity: finding.Error, Subjects: finding.AboutNode(n.Name, ""), Text: "has a fault"}
		s.verify(nil)
		s.S.LastVerify.Open = state.OpenFindings{{Check: c.check, Node: n.AsMember(), Peer: s.S.Node(statetest.ID(c.peer)).AsMember(), Key: c.key, Finding: f}}

		isShown := func() bool {
			whole, _ := s.judge()
			return len(whole.Findings.SelectCode(f.Code)) > 0
		}
		if !isShown() {
			t.Fatalf("%s: the status lacks the finding before the change", name)
		}
		if c.change(s); isShown() != c.stays {
			t.Errorf("%s: the status shows the finding: got %t, want %t", name, !c.stays, c.stays)
		}
	}
}
