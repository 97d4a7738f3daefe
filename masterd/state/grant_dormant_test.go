package state_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// applyFresh applies c, and offers a root certificate for each CA that no other command has.
func applyFresh(l *statetest.Lab, c grants.Config) {
	l.Do(state.KindGrants, state.GrantsChange{
		Text:   fmt.Sprint("text ", l.Index),
		Config: c,
		New:    newRoots(l, c.Authorities),
		Was:    cluster.DigestOf([]byte(l.S.GrantsText())),
	})
	reloadSnapshot(l)
}

// newIssuedLab returns a cluster at the given level, in which nodes 2 and 3 have a certificate of the
// grant postgres.
func newIssuedLab(t *testing.T, level int) *statetest.Lab {
	l := granting(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	for i := 2; i <= 3; i++ {
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), AddTags: []string{"db"}})
		issue(l, i)
	}
	return l
}

// editPostgres returns exampleGrants with other certificate settings.
func editPostgres(edit func(*grants.Certificate)) grants.Config {
	c := exampleGrants
	c.Grants = slices.Clone(c.Grants)
	c.Grants[0].Certificate = new(*c.Grants[0].Certificate)
	edit(c.Grants[0].Certificate)
	return c
}

func isPostgresRevoked(l *statetest.Lab, node int, issue uint64) bool {
	return l.S.Grants.Authority("services").HasRevoked(grants.SerialOf(statetest.ID(node), 1, issue, "postgres"))
}

func hasFirstKey(l *statetest.Lab) bool {
	return string(l.S.Grants.Authority("services").Roots[0].Key.Reveal()) == "key of services"
}

func untag(l *statetest.Lab, i int) {
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), DelTags: []string{"db"}})
}

func demote(l *statetest.Lab, i int) {
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
}

func TestDormantAuthorityLastsThirtyDays(t *testing.T) {
	for name, c := range map[string]struct {
		level         int
		date, running time.Duration
		returns       bool
	}{
		"at once":              {state.LevelDormant, 0, time.Second, true},
		"on the last day":      {state.LevelDormant, state.DormantTime, state.DormantTime - time.Second, true},
		"with the clock ahead": {state.LevelDormant, farAhead, time.Hour, true},
		"after thirty days":    {state.LevelDormant, 0, state.DormantTime, false},
		"in an earlier log":    {state.LevelDormant - 1, 0, time.Second, false},
	} {
		l := newIssuedLab(t, c.level)
		applyFresh(l, grants.Config{})
		public, _ := json.Marshal(l.S)
		if len(l.S.Grants.Trust().Authorities) > 0 || bytes.Contains(public, []byte("a2V5IG9mIHNlcnZpY2Vz")) {
			t.Errorf("%s: the nodes get the dropped CA, or the state's JSON has its key", name)
		}

		advanceClocks(l, c.date, c.running)
		applyFresh(l, exampleGrants)
		if hasFirstKey(l) != c.returns || len(l.S.Grants.Dormant) > 0 {
			t.Errorf("%s: the key returns: %t, want %t; %d CAs are dormant", name, hasFirstKey(l), c.returns, len(l.S.Grants.Dormant))
		}
	}
}

// TestReturnRevokesWhatNoGrantCovers: the CA is dropped and named again. The result says whether node 2's
// certificate is revoked.
func TestReturnRevokesWhatNoGrantCovers(t *testing.T) {
	nothing := func(*statetest.Lab) {}
	narrow := editPostgres(func(c *grants.Certificate) { c.Names = []string{"db.example"} })
	wide := editPostgres(func(c *grants.Certificate) { c.Names = []string{grants.TemplateName, "db.example"} })
	moved := editPostgres(func(c *grants.Certificate) { c.Authority = "other" })
	moved.Authorities = []string{"other", "services"}
	removal := func(l *statetest.Lab) { l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)}) }

	for name, c := range map[string]struct {
		before, meanwhile func(*statetest.Lab)
		back              grants.Config
		revoked           bool
	}{
		"same grant":      {nothing, nothing, exampleGrants, false},
		"more names":      {nothing, nothing, wide, false},
		"other names":     {nothing, nothing, narrow, true},
		"other CA":        {nothing, nothing, moved, true},
		"no grant":        {nothing, nothing, grants.Config{Authorities: []string{"services"}}, true},
		"tag lost":        {nothing, func(l *statetest.Lab) { untag(l, 2) }, exampleGrants, true},
		"node removed":    {nothing, removal, exampleGrants, true},
		"another's tag":   {nothing, func(l *statetest.Lab) { untag(l, 3) }, exampleGrants, false},
		"narrowed before": {func(l *statetest.Lab) { applyFresh(l, narrow) }, nothing, narrow, true},
		"revoked before": {func(l *statetest.Lab) {
			untag(l, 2)
			l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
		}, nothing, exampleGrants, true},
	} {
		l := newIssuedLab(t, state.LevelDormant)
		c.before(l)
		applyFresh(l, grants.Config{})
		c.meanwhile(l)
		applyFresh(l, c.back)

		if got := isPostgresRevoked(l, 2, 1); got != c.revoked || !hasFirstKey(l) {
			t.Errorf("%s: revoked: %t, want %t; same key: %t", name, got, c.revoked, hasFirstKey(l))
		}
	}
}

// TestMovedGrantIsRevokedInDormantAuthority: the grant moves to another CA in the file that drops its CA.
func TestMovedGrantIsRevokedInDormantAuthority(t *testing.T) {
	l := newIssuedLab(t, state.LevelDormant)
	moved := editPostgres(func(c *grants.Certificate) { c.Authority = "other" })
	moved.Authorities = []string{"other"}
	applyFresh(l, moved)
	untag(l, 2)

	applyFresh(l, exampleGrants)
	if !isPostgresRevoked(l, 2, 1) || isPostgresRevoked(l, 3, 1) {
		t.Error("want only the certificate of node 2 revoked")
	}
}

func TestReturnRevokesCertificatesOfPeople(t *testing.T) {
	l := newPeopleLab(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelDormant})
	alice, bob := mustFetch(l, "alice"), mustFetch(l, "bob")

	applyFresh(l, grants.Config{})
	if got := l.S.ListPersonCertificates(); len(got) > 0 {
		t.Errorf("the certificates of a dormant CA are listed: %v", got)
	}

	before := l.S
	applyFresh(l, personTerms{"one", "operators", []string{"alice"}}.buildConfig())
	if isInCRL(l.S, alice) || !isInCRL(l.S, bob) || len(l.S.ListRevokedSince(before)) != 1 {
		t.Errorf("revoked: alice %t, bob %t, want only bob", isInCRL(l.S, alice), isInCRL(l.S, bob))
	}
}

func TestReturnRotatesKnownKey(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*statetest.Lab)
		rotates   bool
	}{
		"nothing":        {func(*statetest.Lab) {}, false},
		"demotion":       {func(l *statetest.Lab) { demote(l, 2) }, true},
		"promoted again": {func(l *statetest.Lab) { demote(l, 2); l.Promote(2) }, false},
		"recovery":       {func(l *statetest.Lab) { l.S = mustRecover(t, l.S, revival(l, 1)) }, true},
		"autolock": {func(l *statetest.Lab) {
			l.Do(state.KindLock, state.LockChange{On: new(true), Shared: new("age1key")})
		}, true},
	} {
		l := newIssuedLab(t, state.LevelDormant)
		l.Promote(2)
		applyFresh(l, grants.Config{})
		c.meanwhile(l)
		applyFresh(l, exampleGrants)

		a := l.S.Grants.Authority("services")
		if a.Known != c.rotates || (a.Rotation != nil) != c.rotates || !hasFirstKey(l) {
			t.Errorf("%s: known %t, rotation %v, same key %t; want a rotation: %t", name, a.Known, a.Rotation, hasFirstKey(l), c.rotates)
		}
	}
}

func TestRotationContinuesAfterReturn(t *testing.T) {
	l := newIssuedLab(t, state.LevelDormant)
	l.Promote(2)
	demote(l, 2)
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: newRoots(l, []string{"services"})})

	applyFresh(l, grants.Config{})
	advanceClocks(l, 48*time.Hour, 48*time.Hour)
	applyFresh(l, exampleGrants)

	a := l.S.Grants.Authority("services")
	if len(a.Roots) != 2 || !a.Next || a.Known || !a.Rotation.Exposed || l.Now.Sub(a.Rotation.Since) > time.Second {
		t.Errorf("%d roots, next %t, known %t, rotation %+v", len(a.Roots), a.Next, a.Known, a.Rotation)
	}
}

// TestRecoveryKeepsKeyOfDroppedAuthority: the recovered state is older than the drop, and than a revocation.
func TestRecoveryKeepsKeyOfDroppedAuthority(t *testing.T) {
	both := exampleGrants
	both.Authorities = []string{"other", "services"}
	for name, left := range map[string][]string{"no CA is left": nil, "another CA is left": {"other"}} {
		l := newIssuedLab(t, state.LevelDormant)
		applyFresh(l, both)
		old := l.S
		untag(l, 2)
		applyFresh(l, grants.Config{Authorities: left})
		newest := l.S.Grants.Trust()

		l.S = mustRecover(t, old, revival(l, 1))
		if left != nil {
			l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesAdopt, Newest: newest})
		}
		if l.S.Grants.Authority("services") != nil {
			t.Fatalf("%s: the recovery has brought the CA back", name)
		}

		applyFresh(l, both)
		if !hasFirstKey(l) || !isPostgresRevoked(l, 2, 1) || !l.S.Grants.Authority("services").Known {
			t.Errorf("%s: same key: %t, revoked: %t", name, hasFirstKey(l), isPostgresRevoked(l, 2, 1))
		}
	}
}

// TestReturnBeforeTrustIsAdopted: the master learns what the nodes trust only after the CA has returned.
func TestReturnBeforeTrustIsAdopted(t *testing.T) {
	l := newIssuedLab(t, state.LevelDormant)
	applyFresh(l, grants.Config{})
	old := l.S
	applyFresh(l, grants.Config{Authorities: []string{"other"}})
	newest := l.S.Grants.Trust()

	l.S = mustRecover(t, old, revival(l, 1))
	applyFresh(l, exampleGrants)
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesAdopt, Newest: newest})
	if a := l.S.Grants.Authority("services"); a == nil || a.IsAfterRecovery || !hasFirstKey(l) {
		t.Errorf("the CA is %+v", a)
	}
}
