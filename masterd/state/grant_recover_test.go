package state_test

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// servicing is a cluster of three voters and a regular node 4. Grants: db for nodes 2 and 4,
// which have the tag, role for candidates, token for everybody.
func servicing(t *testing.T) *statetest.Lab {
	t.Helper()
	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	describe(l, servicingConfig())
	putSecret(l, "first")
	for _, i := range []int{2, 4} {
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), AddTags: []string{"db"}})
	}
	return l
}

func servicingConfig() grants.Config {
	cert := &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	return grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{
		{Name: "db", To: []string{"tag:db"}, Certificate: cert},
		{Name: "role", To: []string{grants.ToCandidates}, Certificate: cert},
		{Name: "token", To: []string{grants.ToAll}, Secret: "token"},
	}}
}

func putSecret(l *statetest.Lab, text string) {
	l.Do(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "token", Content: cluster.NewSecret(append(make([]byte, grants.SaltSize), text...))})
}

// told returns what the roster says about the services of node i, and about the authorities.
func told(s *state.State, i int) (list, trust cluster.Digest) {
	return s.Roster().Node(statetest.ID(i)).Grants, s.Roster().Settings().Grants
}

// TestRecoverDisturbsNoService: with the newest state, every node keeps its grants. Former
// candidates become candidates again, so they keep theirs, too.
func TestRecoverDisturbsNoService(t *testing.T) {
	l := servicing(t)
	issue(l, 4)
	s := mustRecover(t, l.S, revival(l, 2))
	for i := 1; i <= 4; i++ {
		list, trust := told(l.S, i)
		if gotList, gotTrust := told(s, i); gotList != list || gotTrust != trust {
			t.Errorf("node %d: the services change: list %t, authorities %t", i, gotList != list, gotTrust != trust)
		}
		if n := s.Node(statetest.ID(i)); n.Confirmed != nil || !n.HeldGrants.IsZero() {
			t.Errorf("node %d needs root: %+v", i, n)
		}
	}
}

// TestG5RecoverGivesNoGrantBack: after the state from which the cluster is recovered, node 2
// lost a grant, node 4 left all of them, and the secret changed. All nodes keep what the newest
// roster says, until root confirms something else.
func TestG5RecoverGivesNoGrantBack(t *testing.T) {
	l := servicing(t)
	issue(l, 2)
	own := l.S
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{Offline: new(true)}})
	putSecret(l, "second")
	s := mustRecover(t, own, revival(l, 1))
	for i := 1; i <= 4; i++ {
		list, trust := told(l.S, i)
		if gotList, gotTrust := told(s, i); gotList != list || gotTrust != trust {
			t.Errorf("node %d: list as in the newest roster: %t, authorities: %t", i, gotList == list, gotTrust == trust)
		}
	}
	after := &statetest.Lab{TB: t, S: s, Now: l.Now.Add(time.Hour), Term: 8, Index: l.Index}
	if _, err := after.Try(state.KindGrantIssue, state.GrantIssue{
		Node: statetest.ID(2), Number: s.Node(statetest.ID(2)).NextIssue(), Until: after.Now.Add(time.Hour), List: s.GrantsOf(statetest.ID(2)).Digest(),
	}); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a certificate before root confirmed the node: %v", err)
	}
	after.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{Offline: new(false)}})
	if list, _ := told(after.S, 4); !list.IsZero() {
		t.Error("node 4 is back, and has grants without root")
	}
	after.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(2), statetest.ID(4)}})
	for _, i := range []int{2, 4} {
		if list, _ := told(after.S, i); list.IsZero() || list != after.S.GrantsOf(statetest.ID(i)).Digest() {
			t.Errorf("node %d does not follow the state that root confirmed", i)
		}
	}
}

// TestG5RecoverRevokesWhatItDoesNotKnow: certificates make no new map, so a recovered state
// may lack the newest ones. They are revoked all the same when their node loses the grant.
func TestG5RecoverRevokesWhatItDoesNotKnow(t *testing.T) {
	l := servicing(t)
	issue(l, 4)
	own := l.S
	issue(l, 4)
	unknown := grants.SerialOf(statetest.ID(4), 1, 2, "db")
	s := mustRecover(t, own, revival(l, 1))
	after := &statetest.Lab{TB: t, S: s, Now: l.Now.Add(2 * time.Minute), Term: 8, Index: l.Index}
	after.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), DelTags: []string{"db"}})
	for _, serial := range after.S.Grants.Trust().Authorities[0].Revoked.Serials {
		if serial == unknown {
			return
		}
	}
	t.Error("the certificate that the recovered state did not know is not revoked")
}

// TestG5RecoverTwice: the first recovery knew no authorities, and root ended the trust in those
// that the nodes had. The second one begins with the state between them, and does not restore that.
func TestG5RecoverTwice(t *testing.T) {
	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	before := l.S
	describe(l, exampleGrants)
	between := mustRecover(t, before, revival(l, 1))
	_, former := told(l.S, 1)
	if _, trust := told(between, 1); trust != former {
		t.Fatal("the nodes do not keep what they trust")
	}
	after := &statetest.Lab{TB: t, S: between, Now: l.Now.Add(time.Hour), Term: 8, Index: l.Index}
	describe(after, grants.Config{})
	if _, trust := told(after.S, 1); !trust.IsZero() {
		t.Fatal("root cannot end the trust")
	}
	if _, trust := told(mustRecover(t, between, revival(after, 1)), 1); !trust.IsZero() {
		t.Error("the nodes shall trust again what root has taken away")
	}
}
