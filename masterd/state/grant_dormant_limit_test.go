package state_test

import (
	"fmt"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// TestUnusedAuthoritiesMakeRoomFirst: no change is refused. The oldest dormant CA has valid certificates, and
// the others have none.
func TestUnusedAuthoritiesMakeRoomFirst(t *testing.T) {
	l := newIssuedLab(t, state.LevelDormant)
	for round := range 6 {
		var c grants.Config
		for i := range grants.MaxAuthorities {
			c.Authorities = append(c.Authorities, fmt.Sprintf("ca%d-%02d", round, i))
		}
		applyFresh(l, c)
	}

	g := l.S.Grants
	if len(g.Dormant) != 4*grants.MaxAuthorities || g.FindDormant("services") == nil || g.FindDormant("ca0-00") != nil || g.FindDormant("ca4-00") == nil {
		t.Errorf("%d CAs are dormant, beginning with %s", len(g.Dormant), g.Dormant[0].Name)
	}
}

// TestDormantAuthorityAdoptsRevocations: the CA is dormant in the recovered state. It has returned later,
// and has revoked a certificate.
func TestDormantAuthorityAdoptsRevocations(t *testing.T) {
	both := exampleGrants
	both.Authorities = []string{"other", "services"}
	l := newIssuedLab(t, state.LevelDormant)
	applyFresh(l, grants.Config{Authorities: []string{"other"}})
	old := l.S

	applyFresh(l, both)
	issue(l, 2)
	untag(l, 2)
	newest := l.S.Grants.Trust()

	l.S = mustRecover(t, old, revival(l, 1))
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesAdopt, Newest: newest})
	applyFresh(l, both)
	if !hasFirstKey(l) || !isPostgresRevoked(l, 2, 2) {
		t.Errorf("same key: %t, revoked: %t", hasFirstKey(l), isPostgresRevoked(l, 2, 2))
	}
}
