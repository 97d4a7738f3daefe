package state_test

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

var withoutNodeName = editPostgres(func(c *grants.Certificate) { c.Names = []string{"db.example"} })

func confirmIssue(l *statetest.Lab, node int, issue uint64) {
	l.Do(state.KindNarrowedRevoke, state.NarrowedRevoke{
		Services: []state.ServiceIssue{{Node: statetest.ID(node), Incarnation: 1, Grant: "postgres", Issue: issue}},
		Trust:    l.S.Roster().Settings().Grants,
	})
	reloadSnapshot(l)
}

func TestWhatNarrowsCertificates(t *testing.T) {
	base := func(c *grants.Certificate) {
		c.Names = []string{grants.TemplateName, "db.example", grants.TemplateAddresses}
		c.Organizations = []string{"a", "b"}
		c.Use = []string{grants.UseClient, grants.UseServer}
	}
	for want, edit := range map[string]func(*grants.Certificate){
		"the name db.example":            func(c *grants.Certificate) { c.Names = slices.Delete(c.Names, 1, 2) },
		"the name 10.77.0.2":             func(c *grants.Certificate) { c.Names = c.Names[:2] },
		"the organization b":             func(c *grants.Certificate) { c.Organizations = c.Organizations[:1] },
		"the use server":                 func(c *grants.Certificate) { c.Use = c.Use[:1] },
		"the common name node2.lab.test": func(c *grants.Certificate) { c.CommonName = "reader" },
		"": func(c *grants.Certificate) {
			c.Names = []string{"first.test", "*.example", grants.TemplateAddresses, grants.TemplateName}
			c.Organizations = []string{"a", "b", "c"}
			c.Seconds *= 2
		},
	} {
		l := granting(t)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelNarrowed})
		applyFresh(l, editPostgres(base))
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
		issue(l, 2)
		applyFresh(l, editPostgres(func(c *grants.Certificate) { base(c); edit(c) }))

		got := []string{""}
		if n := l.S.Grants.FindNarrowed(statetest.ID(2), "postgres"); n != nil {
			got = grants.DescribeRights(n.Taken)
		}
		if !slices.Equal(got, []string{want}) || isPostgresRevoked(l, 2, 1) {
			t.Errorf("taken: %q, want %q; revoked at once: %t", got, want, isPostgresRevoked(l, 2, 1))
		}
	}
}

// TestEndsOfNarrowedCertificate: node 2 has the wide certificate 1 and the narrow certificate 2.
func TestEndsOfNarrowedCertificate(t *testing.T) {
	rotate := func(l *statetest.Lab) {
		l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesReplace, New: newRoots(l, []string{"services"})})
		only := &state.OneAuthority{Name: "services", Stage: l.S.Grants.Authority("services").DigestStage(), Rotation: state.GrantRotation{Since: l.Now.UTC()}}
		l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesFinish, Only: only})
	}
	narrowAgain := func(l *statetest.Lab) {
		applyFresh(l, editPostgres(func(c *grants.Certificate) { c.Names = []string{"other.example"} }))
		confirmIssue(l, 2, 2)
	}

	for name, c := range map[string]struct {
		run                  func(*statetest.Lab)
		listed, wide, narrow bool
	}{
		"new one in use":  {func(l *statetest.Lab) { confirmIssue(l, 2, 2) }, false, true, false},
		"old one in use":  {func(l *statetest.Lab) { confirmIssue(l, 2, 1) }, true, false, false},
		"another's node":  {func(l *statetest.Lab) { confirmIssue(l, 3, 2) }, true, false, false},
		"narrowed again":  {narrowAgain, true, false, false},
		"grant lost":      {func(l *statetest.Lab) { untag(l, 2) }, false, true, true},
		"name given back": {func(l *statetest.Lab) { applyFresh(l, withBothNames) }, false, false, false},
		"root replaced":   {rotate, false, false, false},
	} {
		l := newIssuedLab(t, state.LevelNarrowed)
		applyFresh(l, withoutNodeName)
		issue(l, 2)
		c.run(l)

		listed := l.S.Grants.FindNarrowed(statetest.ID(2), "postgres") != nil
		if wide, narrow := isPostgresRevoked(l, 2, 1), isPostgresRevoked(l, 2, 2); listed != c.listed || wide != c.wide || narrow != c.narrow {
			t.Errorf("%s: listed %t, revoked: the wide one %t, the narrow one %t", name, listed, wide, narrow)
		}
	}
}

var withBothNames = editPostgres(func(c *grants.Certificate) { c.Names = []string{grants.TemplateName, "db.example"} })

func TestNarrowedNeedsItsLevel(t *testing.T) {
	l := newIssuedLab(t, state.LevelNarrowed-1)
	before := l.S
	applyFresh(l, withoutNodeName)

	_, err := l.Try(state.KindNarrowedRevoke, state.NarrowedRevoke{Trust: l.S.Roster().Settings().Grants})
	if len(l.S.Grants.Narrowed) > 0 || cluster.CodeOf(err) != cluster.CodeConflict || len(l.S.ListNarrowedSince(before, l.Now)) != 2 {
		t.Errorf("records %v, error %v", l.S.Grants.Narrowed, err)
	}
}

// TestNarrowedPersonIsRevoked: a person runs no service, so the revocation does not wait.
func TestNarrowedPersonIsRevoked(t *testing.T) {
	l := newPeopleLab(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelNarrowed})
	alice := mustFetch(l, "alice")

	applyFresh(l, personTerms{"one", "readers", bothPeople.people}.buildConfig())
	if !isInCRL(l.S, alice) {
		t.Error("the certificate keeps the organization that was taken")
	}
}
