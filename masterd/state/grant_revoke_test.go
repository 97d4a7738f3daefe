package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

// TestRevocationsStayDeliverable: a description that would revoke too many certificates is
// refused, and the way that the error names works.
func TestRevocationsStayDeliverable(t *testing.T) {
	suite.Require(t, suite.Slow)
	const issues = 500
	l := granting(t)
	c := grants.Config{Authorities: []string{"services"}}
	for i := range state.MaxRevoked/issues + 1 {
		c.Grants = append(c.Grants, grants.Grant{Name: fmt.Sprintf("g%04d", i), To: []string{grants.ToAll}, Certificate: l.S.Grants.Config.Grants[0].Certificate})
	}
	describe(l, c)
	for range issues {
		issue(l, 2)
	}
	none := state.GrantsChange{Text: "none", Config: grants.Config{Authorities: c.Authorities}, Was: cluster.DigestOf([]byte(l.S.GrantsText()))}
	if _, err := l.Try(state.KindGrants, none); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Fatalf("all grants go, and the authority stays: %v", err)
	}
	none.Config.Authorities = nil
	l.Do(state.KindGrants, none)
}

// TestG5RecoveryRevokesUnknownCertificates: a certificate that was issued after the recovered
// state is revoked, too, when its node loses the grant.
func TestG5RecoveryRevokesUnknownCertificates(t *testing.T) {
	l := granting(t)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
	issue(l, 2)
	own := l.S
	issue(l, 2)
	l.S = mustRecover(t, own, revival(l, 1))
	issue(l, 2)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	serials := l.S.Grants.Trust().Authorities[0].Revoked.Serials
	for i := uint64(1); i < l.S.Node(statetest.ID(2)).NextIssue(); i++ {
		if !slices.Contains(serials, grants.SerialOf(statetest.ID(2), 1, i, "postgres")) {
			t.Errorf("the certificate of issue %d is not revoked", i)
		}
	}
}

// TestG5RecoveryGivesNothingBack: an older state gives no grant back that a node has lost
// since, and does not forget what was revoked.
func TestG5RecoveryGivesNothingBack(t *testing.T) {
	l := granting(t)
	for i := 2; i <= 3; i++ {
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), AddTags: []string{"db"}})
		issue(l, i)
	}
	own := l.S
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	newest := l.S.Roster()
	l.S = mustRecover(t, own, revival(l, 1))
	for i := 1; i <= 3; i++ {
		if l.S.Roster().Node(statetest.ID(i)).Grants != newest.Node(statetest.ID(i)).Grants {
			t.Errorf("node %d gets something else than before", i)
		}
	}
	if l.S.Roster().Settings().Grants != newest.Settings().Grants {
		t.Error("the nodes are told to accept revoked certificates")
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{Offline: new(true)}})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{Offline: new(false)}})
	if got := l.S.Roster().Node(statetest.ID(2)).Grants; !got.IsZero() {
		t.Error("a node that was offline returns to what nobody knows")
	}
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(2)}})
	if got := gets(l, 2); len(got) != 2 || l.S.Roster().Node(statetest.ID(2)).Grants.IsZero() {
		t.Errorf("confirmed: %q", got)
	}
}

// TestRecoveryFromBeforeTheGrants: nodes keep what they have, and follow the description that
// root gives again.
func TestRecoveryFromBeforeTheGrants(t *testing.T) {
	l := statetest.New(t)
	own := l.S
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	describe(l, exampleGrants)
	newest, self := l.S.Roster(), statetest.ID(1)
	l.S = mustRecover(t, own, revival(l, 1))
	if r := l.S.Roster(); r.Node(self).Grants != newest.Node(self).Grants || r.Settings().Grants != newest.Settings().Grants {
		t.Error("the node loses what it has")
	}
	describe(l, exampleGrants)
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{self}})
	if r := l.S.Roster(); r.Node(self).Grants != l.S.GrantsOf(self).Digest() || r.Settings().Grants != l.S.Grants.Trust().Digest() || len(gets(l, 1)) != 1 {
		t.Error("the node does not follow the new description")
	}
}

// TestGrantsOfSnapshotsAreChecked: what a decoded state says about grants is as safe to use as
// what commands make of it.
func TestGrantsOfSnapshotsAreChecked(t *testing.T) {
	l := granting(t)
	withGrants(l)
	good := snapshot(t, l.S)
	for name, c := range map[string][2]string{
		"path":              {`"name":"token","to"`, `"name":"../en","to"`},
		"option as a unit":  {`"secret":"token"}`, `"secret":"token","reload":"--all"}`},
		"other authorities": {`"authorities":["services"]`, `"authorities":["service"]`},
		"size of a secret":  {`"size":8`, `"size":9`},
		"no key":            {`"grants":{"keys":[`, `"grants":{"keys":["",`},
		"endless issues":    {`"to":1,"first"`, `"to":18446744073709551615,"first"`},
		"order":             {`"selectors":["all",`, `"selectors":["zzz",`},
	} {
		bad := bytes.Replace(good, []byte(c[0]), []byte(c[1]), 1)
		if bytes.Equal(bad, good) {
			t.Fatalf("%s: the test changes nothing", name)
		}
		if _, err := state.DecodeSnapshot(bad); cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%s: %v", name, err)
		}
	}
}
