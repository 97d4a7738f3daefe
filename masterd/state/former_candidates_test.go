package state_test

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestOnlyGrantsOfTheRoleAreWithheldUntilPromotion(t *testing.T) {
	const text = `
[grant.all]
to = ["all"]
secret = "s"
[grant.either-role]
to = ["role:candidate", "role:regular"]
secret = "s"
[grant.role]
to = ["role:candidate"]
secret = "s"
[grant.role-or-confirmed-tag]
to = ["role:candidate", "tag:db"]
secret = "s"
[grant.role-or-remote-tag]
to = ["role:candidate", "tag:web"]
secret = "s"
`
	config, err := grants.Parse("grants", text)
	if err != nil {
		t.Fatal(err)
	}

	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelAwaitedPromotion - 1})
	l.Do(state.KindGrants, state.GrantsChange{Text: text, Config: *config, Was: cluster.DigestOf(nil)})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db", "web"}})
	s := mustRecover(t, l.S, revival(l, 1))

	n := *s.Node(statetest.ID(2))
	confirmed := grants.FactsOf(n.Name, n.Addresses, cluster.Flags{MasterCandidate: true}, []string{"db"})
	n.Confirmed = &confirmed
	if got, want := s.ListWithheldUntilPromotion(&n), []string{"role", "role-or-remote-tag"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := s.ListWithheldUntilPromotion(s.Node(statetest.ID(1))); got != nil {
		t.Errorf("withheld from the master: %v", got)
	}
}

// The state is older than a first recovery, and than the promotion of node 4. Only the roster says that
// node 4 awaits its promotion.
func TestG3SecondRecoveryKeepsFormerCandidatesWaiting(t *testing.T) {
	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelAwaitedPromotion - 1})
	old := l.S
	l.Promote(4)
	l.S = mustRecover(t, l.S, revival(l, 1))

	s := reread(t, mustRecover(t, old, revival(l, 1)))
	for i := 2; i <= 4; i++ {
		if n := s.Node(statetest.ID(i)); !n.AwaitsPromotion() || n.StaysOut {
			t.Errorf("node %d does not await its promotion: %+v", i, n)
		}
	}
}
