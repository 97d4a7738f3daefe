package state_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// personTerms describes the grant kube. Without people, there is no such grant.
type personTerms struct {
	authority, organization string
	people                  []string
}

var bothPeople = personTerms{"one", "operators", []string{"alice", "bob"}}

func (p personTerms) buildConfig() grants.Config {
	c := grants.Config{Authorities: []string{"one", "two"}}
	if len(p.people) > 0 {
		c.Grants = []grants.Grant{p.buildGrant("kube")}
	}
	return c
}

func (p personTerms) buildGrant(name string) grants.Grant {
	g := grants.Grant{Name: name, Certificate: &grants.Certificate{
		Authority: p.authority, Use: []string{grants.UseClient}, Seconds: 3600, CommonName: grants.TemplateName, Organizations: []string{p.organization},
	}}
	for _, person := range p.people {
		g.To = append(g.To, grants.ToAdmin+person)
	}
	return g
}

// newPeopleLab returns a cluster in which alice and bob can fetch the grant kube.
func newPeopleLab(t statetest.TB) *statetest.Lab {
	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	describe(l, bothPeople.buildConfig())
	replaceLogin(l, "alice")
	replaceLogin(l, "bob")
	return l
}

func replaceLogin(l *statetest.Lab, name string) {
	digest := cluster.DigestOf(fmt.Append(nil, name, l.Index))
	l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: name, Permission: cluster.PermissionRead, Digest: digest, NotAfter: l.Now.Add(1000 * time.Hour)})
}

func planIssue(l *statetest.Lab, person, grant string) (state.PersonIssue, error) {
	e, err := l.S.FindEntitlement(person, grant, l.Now)
	if err != nil {
		return state.PersonIssue{}, err
	}
	c := e.PlanCertificate(l.Now)
	binary.BigEndian.PutUint64(c.Serial[8:], l.Index)
	return state.PersonIssue{Certificate: c}, nil
}

func tryFetch(l *statetest.Lab, person, grant string) (state.PersonCertificate, error) {
	issue, err := planIssue(l, person, grant)
	if err == nil {
		_, err = l.Try(state.KindPersonIssue, issue)
	}
	return issue.Certificate, err
}

func mustFetch(l *statetest.Lab, person string) state.PersonCertificate {
	l.TB.Helper()
	c, err := tryFetch(l, person, "kube")
	if err != nil {
		l.TB.Fatalf("%s gets no certificate: %v", person, err)
	}
	return c
}

func isInCRL(s *state.State, c state.PersonCertificate) bool {
	return slices.Contains(s.Grants.Trust().Authority(c.Authority).Revoked.Serials, c.Serial)
}

// losses are the ways in which alice loses a certificate.
var losses = map[string]func(*statetest.Lab){
	"removed": func(l *statetest.Lab) { dropPerson(l, "alice") },
	"removed and added again": func(l *statetest.Lab) {
		dropPerson(l, "alice")
		replaceLogin(l, "alice")
	},
	"login removed":  func(l *statetest.Lab) { l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "alice"}) },
	"login replaced": func(l *statetest.Lab) { replaceLogin(l, "alice") },
	"earlier end":    func(l *statetest.Lab) { setPerson(l, state.Admin{Name: "alice", Until: l.Now.Add(time.Minute)}) },
	"not named":      func(l *statetest.Lab) { describe(l, personTerms{"one", "operators", []string{"bob"}}.buildConfig()) },
	"grant deleted":  func(l *statetest.Lab) { describe(l, personTerms{}.buildConfig()) },
	"grant moved":    func(l *statetest.Lab) { describe(l, personTerms{"two", "operators", bothPeople.people}.buildConfig()) },
	"grant renamed a group": func(l *statetest.Lab) {
		describe(l, personTerms{"one", "viewers", bothPeople.people}.buildConfig())
	},
}

func TestPersonLosesCertificates(t *testing.T) {
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			l := newPeopleLab(t)
			version := l.S.Head().Version
			alice, bob := mustFetch(l, "alice"), mustFetch(l, "bob")
			before := l.S
			if before.Head().Version != version {
				t.Error("an issue made a map")
			}
			lose(l)
			if !isInCRL(l.S, alice) || isInCRL(l.S, bob) != strings.HasPrefix(name, "grant ") {
				t.Errorf("revoked: alice %t, bob %t", isInCRL(l.S, alice), isInCRL(l.S, bob))
			}
			if got := l.S.ListRevokedSince(before); len(got) == 0 || got[0].Serial != alice.Serial {
				t.Errorf("revoked since: %+v", got)
			}
			if l.S.Roster().Settings().Grants == before.Roster().Settings().Grants {
				t.Error("the roster does not tell of the revocation")
			}
		})
	}
}

// TestPersonIssueIsCheckedAtCommit: access is lost between the signature and the commit.
func TestPersonIssueIsCheckedAtCommit(t *testing.T) {
	for name, lose := range losses {
		l := newPeopleLab(t)
		issue, _ := planIssue(l, "alice", "kube")
		lose(l)
		if _, err := l.Try(state.KindPersonIssue, issue); err == nil {
			t.Errorf("%s: the certificate is accepted", name)
		}
	}
	for name, spoil := range map[string]func(*state.PersonCertificate){
		"too long":     func(c *state.PersonCertificate) { c.Until = c.Until.Add(time.Second) },
		"postdated":    func(c *state.PersonCertificate) { c.Issued = c.Issued.Add(time.Hour / 2) },
		"former root":  func(c *state.PersonCertificate) { c.Root[0]++ },
		"other issuer": func(c *state.PersonCertificate) { c.Authority = "two" },
		"no serial":    func(c *state.PersonCertificate) { c.Serial = grants.Serial{} },
	} {
		l := newPeopleLab(t)
		issue, _ := planIssue(l, "alice", "kube")
		spoil(&issue.Certificate)
		if _, err := l.Try(state.KindPersonIssue, issue); err == nil {
			t.Errorf("%s: the certificate is accepted", name)
		}
	}
}

func TestPersonLimits(t *testing.T) {
	l := newPeopleLab(t)
	fetchAtOnce := func() (n int) {
		for ; ; n++ {
			_, err := tryFetch(l, "alice", "kube")
			if l.Now = l.Now.Add(-time.Second); cluster.CodeOf(err) == cluster.CodeBusy || n > state.MaxPersonCertificates {
				return n
			}
		}
	}
	if n := fetchAtOnce(); n != state.MaxPersonIssues {
		t.Errorf("%d certificates at once", n)
	}
	l.Now = l.Now.Add(time.Minute)
	if n := fetchAtOnce(); n != state.MaxPersonCertificates-state.MaxPersonIssues {
		t.Errorf("%d certificates a minute later", n)
	}
	mustFetch(l, "bob")
	l.Now = l.Now.Add(2 * time.Hour)
	if mustFetch(l, "alice"); len(l.S.ListPersonCertificates()) != 1 {
		t.Errorf("%d records after all but one have ended", len(l.S.ListPersonCertificates()))
	}
}

// TestPersonGrantsFitIntoRoster: the marks of all access fit into the roster's index, so that no
// revocation fails for its size.
func TestPersonGrantsFitIntoRoster(t *testing.T) {
	l, terms := newPeopleLab(t), personTerms{authority: "one", organization: "operators"}
	for i := range grants.MaxSelectors {
		terms.people = append(terms.people, fmt.Sprintf("p%02d", i))
	}
	c := personTerms{}.buildConfig()
	for i := range state.MaxPersonGrants / grants.MaxSelectors {
		c.Grants = append(c.Grants, terms.buildGrant(fmt.Sprint("g", i)))
	}
	describe(l, c)
	others := 2*state.MaxRAPIUsers + 2*candmap.MaxPeople + candmap.MaxCandidates
	index := l.S.Roster().Docs()[l.S.Roster().Hash()]
	if size := len(index) + others*candmap.MarkSize*4/3; size > candmap.MaxRosterIndex {
		t.Errorf("the index can have %d bytes", size)
	}
	c.Grants = append(slices.Clone(c.Grants), bothPeople.buildGrant("kube"))
	_, err := l.Try(state.KindGrants, state.GrantsChange{Text: "more", Config: c, Was: cluster.DigestOf([]byte(l.S.GrantsText()))})
	if cluster.CodeOf(err) != cluster.CodeTooLarge {
		t.Errorf("beyond the limit: %v", err)
	}
}

func TestFormerRootCoversPeople(t *testing.T) {
	l := newPeopleLab(t)
	c := mustFetch(l, "alice")
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: newRoots(l, []string{"one"})})
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesSwitch})
	if ends := l.S.Grants.Authority("one").Roots[1].Expires; ends.Before(c.Until) {
		t.Errorf("the former root ends at %s, the certificate at %s", ends, c.Until)
	}
	if dropPerson(l, "alice"); !isInCRL(l.S, c) {
		t.Error("a certificate of the former root is not revoked")
	}
}

// TestRecoveryGivesNoPersonGrantBack: alice lost the grant after the recovered state. The recovery
// knows the newer map, or learns of it later.
func TestRecoveryGivesNoPersonGrantBack(t *testing.T) {
	lose := losses["not named"]
	for name, recoverLab := range map[string]func(*statetest.Lab){
		"known": func(l *statetest.Lab) {
			old := l.S
			lose(l)
			l.S = mustRecover(t, old, revival(l, 2))
		},
		"overruled": func(l *statetest.Lab) { report(l, overrule(t, l, lose)) },
	} {
		l := newPeopleLab(t)
		recoverLab(l)
		if _, err := tryFetch(l, "alice", "kube"); cluster.CodeOf(err) != cluster.CodeForbidden {
			t.Errorf("%s: alice fetches: %v", name, err)
		}
		if got := summarize(l.S.ListReturned()); got != "alice grant" {
			t.Errorf("%s: returned: %s", name, got)
		}
		i := slices.IndexFunc(l.S.ListPersonCertificates(), func(c state.PersonCertificate) bool { return c.IsAssumed() && !c.Revoked.IsZero() })
		if i < 0 || l.S.ListPersonCertificates()[i].Person != "alice" {
			t.Errorf("%s: her unknown certificates are not recorded: %+v", name, l.S.ListPersonCertificates())
		}
		mustFetch(l, "bob")
		reloadSnapshot(l)
		l.Do(state.KindReturnedConfirm, state.ReturnedConfirm{Holder: state.HolderPerson, Name: "alice"})
		mustFetch(l, "alice")
	}
}

func TestSuspensionRevokesPersonCertificates(t *testing.T) {
	for _, name := range []string{"removed", "login replaced", "earlier end", "not named"} {
		l := newPeopleLab(t)
		alice, bob := mustFetch(l, "alice"), mustFetch(l, "bob")
		o := overrule(t, l, losses[name])
		later := mustFetch(l, "alice")
		if report(l, o); !isInCRL(l.S, alice) || !isInCRL(l.S, later) || isInCRL(l.S, bob) {
			t.Errorf("%s: revoked: %+v", name, l.S.ListPersonCertificates())
		}
	}
}

func reloadSnapshot(l *statetest.Lab) {
	l.TB.Helper()
	b, err := state.EncodeSnapshot(l.S)
	if err == nil {
		l.S, err = state.DecodeSnapshot(b)
	}
	if err != nil {
		l.TB.Fatalf("snapshot: %v", err)
	}
}

// peopleModel follows, apart from the state, which certificates must be revoked.
type peopleModel struct {
	terms personTerms
	ends  map[string]time.Time // of those who have a login; zero: none
	held  []state.PersonCertificate
	lost  map[grants.Serial]bool
}

func (m *peopleModel) markLost(isLost func(state.PersonCertificate) bool) {
	for _, c := range m.held {
		m.lost[c.Serial] = m.lost[c.Serial] || isLost(c)
	}
}

func (m *peopleModel) applyAny(t *rapid.T, l *statetest.Lab) {
	name := rapid.SampledFrom(bothPeople.people).Draw(t, "person")
	isOwn := func(c state.PersonCertificate) bool { return c.Person == name }
	end, exists := m.ends[name]
	switch step := rapid.IntRange(0, 7).Draw(t, "step"); {
	case step == 0:
		replaceLogin(l, name)
		m.ends[name] = end
		m.markLost(isOwn)
	case step == 1 && exists:
		dropPerson(l, name)
		delete(m.ends, name)
		m.markLost(isOwn)
	case step == 2 && exists:
		m.ends[name] = l.Now.Add(time.Duration(rapid.IntRange(1, 120).Draw(t, "minutes")) * time.Minute)
		setPerson(l, state.Admin{Name: name, Until: m.ends[name]})
		m.markLost(func(c state.PersonCertificate) bool { return isOwn(c) && c.Until.After(m.ends[name]) })
	case step == 3:
		m.changeTerms(t, l)
	case step == 4:
		l.Now = l.Now.Add(time.Duration(rapid.IntRange(1, 70).Draw(t, "minutes")) * time.Minute)
		reloadSnapshot(l)
	default:
		c, err := tryFetch(l, name, "kube")
		if allowed := exists && slices.Contains(m.terms.people, name) && (end.IsZero() || l.Now.Before(end)); allowed != (err == nil) {
			t.Fatalf("%s may fetch: %t; %v", name, allowed, err)
		}
		if err == nil && !end.IsZero() && c.Until.After(end) {
			t.Fatalf("a certificate until %s, access until %s", c.Until, end)
		} else if err == nil {
			m.held = append(m.held, c)
		}
	}
}

func (m *peopleModel) changeTerms(t *rapid.T, l *statetest.Lab) {
	next := personTerms{
		rapid.SampledFrom([]string{"one", "two"}).Draw(t, "authority"), rapid.SampledFrom([]string{"operators", "viewers"}).Draw(t, "organization"),
		rapid.SampledFrom([][]string{bothPeople.people, {"alice"}, {"bob"}, nil}).Draw(t, "people"),
	}
	describe(l, next.buildConfig())
	m.markLost(func(c state.PersonCertificate) bool {
		return next.authority != m.terms.authority || next.organization != m.terms.organization || !slices.Contains(next.people, c.Person)
	})
	m.terms = next
}

// TestPersonCertificatesForEveryHistory: until it ends, a certificate is in the revocation list
// exactly if its holder has lost the right to it at any time.
func TestPersonCertificatesForEveryHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newPeopleLab(t)
		m := peopleModel{terms: bothPeople, ends: map[string]time.Time{"alice": {}, "bob": {}}, lost: map[grants.Serial]bool{}}
		for range 25 {
			m.applyAny(t, l)
			for _, c := range m.held {
				if l.Now.Before(c.Until) && isInCRL(l.S, c) != m.lost[c.Serial] {
					t.Fatalf("lost: %t, and the list says otherwise: %+v", m.lost[c.Serial], c)
				}
			}
		}
	})
}
