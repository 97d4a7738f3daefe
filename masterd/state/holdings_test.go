package state_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// holdingLab is a cluster with alice and bob. Bob has made a join token and has set the password of the
// user deploy. Alice has set the password of the user Bob, which has made a token, too.
type holdingLab struct {
	*statetest.Lab
	own, ofUser pki.Record
}

func makeHolder(name string, key int) state.Admin {
	return state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(key, "of a person")}}
}

func newHoldingLab(t *testing.T, level int) *holdingLab {
	l := &holdingLab{Lab: statetest.New(t)}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	l.setPerson(makeHolder("alice", 1))
	l.setPerson(makeHolder("bob", 2))
	l.setPassword("Bob", "first", "alice")
	l.setPassword("deploy", "first", "bob")

	l.own, l.ofUser = l.Record(2), l.Record(3)
	l.own.Person = "bob"
	l.ofUser.Actor = state.FormatUserActor("Bob")
	l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: l.own})
	l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: l.ofUser})
	return l
}

func (l *holdingLab) setPerson(a state.Admin) {
	l.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
}

func (l *holdingLab) removePerson(name string) { l.Do(state.KindAdmin, state.AdminChange{Name: name}) }

func (l *holdingLab) renameBob(to state.Admin) {
	l.Do(state.KindAdmins, state.AdminsChange{Remove: []string{"bob"}, Set: []state.Admin{to}, Was: l.S.AdminsVersion()})
}

func (l *holdingLab) certifyBob(p cluster.Permission) {
	digest := cluster.DigestOf([]byte("certificate"))
	l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "bob", Permission: p, Digest: digest, NotAfter: l.Now.Add(time.Minute)})
}

func (l *holdingLab) setPassword(user, password, person string) {
	c := state.RAPIUserChange{Name: user, Permission: cluster.PermissionAdmin, Hash: cluster.NewSecret([]byte(strings.Repeat(password, 10)))}
	if l.S.FeatureLevel >= state.LevelHoldings {
		c.SetBy = person
	}
	l.Do(state.KindRAPIUser, c)
}

// judge returns "work", "suspended" or "ended" if all of bob's holdings are in that condition, and if the
// password of deploy is exposed unless they work.
func (l *holdingLab) judge() string {
	var found []string
	note := func(isEnded, isRefused bool) {
		switch {
		case isEnded:
			found = append(found, "ended")
		case isRefused:
			found = append(found, "suspended")
		default:
			found = append(found, "work")
		}
	}

	for _, id := range []cluster.UUID{l.own.ID, l.ofUser.ID} {
		r := l.S.JoinTokens[id]
		note(r.State == pki.RecordRevoked, l.S.CheckTokenAuthor(r, l.Now) != nil)
	}
	u := l.S.RAPI.User("Bob")
	note(u == nil, u != nil && l.S.IsUserRefused(*u, l.Now))

	deploy := *l.S.RAPI.User("deploy")
	_, isExposed := l.S.FindExposure(deploy, l.Now)
	note(!deploy.Exposed.IsZero(), isExposed)
	return strings.Join(slices.Compact(found), ", ")
}

func TestHoldingsFollowAccess(t *testing.T) {
	bob, robert := makeHolder("bob", 2), makeHolder("robert", 2)
	scoped := func(a state.Admin) state.Admin {
		a.Scope = &state.Scope{Tags: []string{"web"}}
		return a
	}
	expire := func(l *holdingLab) {
		a := bob
		a.Until = l.Now.Add(time.Minute)
		l.setPerson(a)
		l.Now = l.Now.Add(time.Minute)
	}
	passRecipient := func(l *holdingLab, holders ...string) {
		for _, name := range holders {
			a := *l.S.Admin(name)
			a.Recipient = "age1key"
			l.setPerson(a)
		}
		next := makeHolder("robert", 3)
		next.Recipient = "age1key"
		l.renameBob(next)
	}
	keepOnlyCertificate := func(l *holdingLab) {
		l.certifyBob(cluster.PermissionAdmin)
		l.setPerson(state.Admin{Name: "bob"})
	}

	for _, c := range []struct {
		name, want string
		change     func(*holdingLab)
	}{
		{"removal", "ended", func(l *holdingLab) { l.removePerson("bob") }},
		{"another person's removal", "work", func(l *holdingLab) { l.removePerson("alice") }},
		{"removal and return", "ended", func(l *holdingLab) { l.removePerson("bob"); l.setPerson(bob) }},
		{"replacement by a newcomer", "ended", func(l *holdingLab) { l.renameBob(makeHolder("robert", 3)) }},
		{"scope", "ended", func(l *holdingLab) { l.setPerson(scoped(bob)) }},
		{"no key", "ended", func(l *holdingLab) { l.setPerson(state.Admin{Name: "bob"}) }},
		{"replaced key", "work", func(l *holdingLab) { l.setPerson(makeHolder("bob", 3)) }},
		{"source limit", "work", func(l *holdingLab) {
			a := bob
			a.FromNodes = []cluster.NodeID{statetest.ID(1)}
			l.setPerson(a)
		}},

		{"certificate instead of a key", "work", keepOnlyCertificate},
		{"lower permission beside a key", "work", func(l *holdingLab) { l.certifyBob(cluster.PermissionAdmin); l.certifyBob(cluster.PermissionRead) }},
		{"lower permission without a key", "ended", func(l *holdingLab) { keepOnlyCertificate(l); l.certifyBob(cluster.PermissionWrite) }},
		{"expired certificate without a key", "suspended", func(l *holdingLab) { keepOnlyCertificate(l); l.Now = l.Now.Add(time.Minute) }},
		{"expired certificate beside a key", "work", func(l *holdingLab) { l.certifyBob(cluster.PermissionAdmin); l.Now = l.Now.Add(2 * time.Minute) }},

		{"rename", "work", func(l *holdingLab) { l.renameBob(robert) }},
		{"rename and removal", "ended", func(l *holdingLab) { l.renameBob(robert); l.removePerson("robert") }},
		{"rename by the recipient key", "work", func(l *holdingLab) { passRecipient(l, "bob") }},
		{"newcomer with the team's recipient key", "ended", func(l *holdingLab) { passRecipient(l, "bob", "alice") }},
		{"rename with a scope", "ended", func(l *holdingLab) { l.renameBob(scoped(robert)) }},

		{"expiry", "suspended", expire},
		{"lifted expiry", "work", func(l *holdingLab) { expire(l); l.setPerson(bob) }},
		{"corrected clock", "work", func(l *holdingLab) { expire(l); l.Now = l.Now.Add(-time.Minute) }},
		{"expiry and removal", "ended", func(l *holdingLab) { expire(l); l.removePerson("bob") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newHoldingLab(t, state.LevelHoldings)
			c.change(l)
			if got := l.judge(); got != c.want {
				t.Errorf("the holdings are %q, want %q", got, c.want)
			}
		})
	}
}

func TestOnlyANewPasswordEndsItsExposure(t *testing.T) {
	l := newHoldingLab(t, state.LevelHoldings)
	l.removePerson("bob")

	for _, c := range []struct {
		password, person, setBy string
		isExposed               bool
	}{
		{"first", "alice", "bob", true},
		{"second", "alice", "alice", false},
		{"third", "bob", "bob", true}, // the request was under way during the removal
		{"fourth", "", "", false},
	} {
		l.setPassword("deploy", c.password, c.person)
		u := *l.S.RAPI.User("deploy")
		if _, isExposed := l.S.FindExposure(u, l.Now); u.SetBy != c.setBy || isExposed != c.isExposed {
			t.Errorf("the %s password is set by %q and exposed: %t, want %q and %t", c.password, u.SetBy, isExposed, c.setBy, c.isExposed)
		}
	}
}

func TestClaimedTokenEndsWithItsAuthor(t *testing.T) {
	l := newHoldingLab(t, state.LevelHoldings)
	n := statetest.Node(2)
	n.Record = l.own.ID
	l.Do(state.KindNodeAdmit, n)

	before := l.S
	l.removePerson("bob")
	if _, err := l.Try(state.KindJoinTokenSpent, state.JoinTokenSpent{ID: l.own.ID, Identity: n.Identity}); err == nil {
		t.Error("the machine has finished joining")
	}
	if !state.HasLostAuthor(l.own, before, l.S) || !state.HasLostAuthor(l.ofUser, before, l.S) || state.HasLostAuthor(l.own, before, before) {
		t.Error("want the authors of both tokens to be lost by the removal, and none without it")
	}
}

func TestTokensEndWithTheirUser(t *testing.T) {
	hash := cluster.NewSecret([]byte(strings.Repeat("second", 10)))
	for permission, want := range map[cluster.Permission]pki.RecordState{
		"": pki.RecordRevoked, cluster.PermissionWrite: pki.RecordRevoked, cluster.PermissionAdmin: pki.RecordOpen,
	} {
		l := newHoldingLab(t, state.LevelHoldings)
		c := state.RAPIUserChange{Name: "Bob", Permission: permission}
		if permission != "" {
			c.Hash = hash
		}
		l.Do(state.KindRAPIUser, c)
		if got := l.S.JoinTokens[l.ofUser.ID].State; got != want || l.S.JoinTokens[l.own.ID].State != pki.RecordOpen {
			t.Errorf("permission %q: the user's token is %s, want %s, and bob's own to stay open", permission, got, want)
		}
	}
}

// TestHoldingsBelowTheirLevel: the log of a lower level yields the state that it always did. A token that
// such a removal has left is refused all the same.
func TestHoldingsBelowTheirLevel(t *testing.T) {
	l := newHoldingLab(t, state.LevelHoldings-1)
	c := state.RAPIUserChange{Name: "other", Permission: cluster.PermissionRead, Hash: l.S.RAPI.User("Bob").Hash, SetBy: "bob"}
	if _, err := l.Try(state.KindRAPIUser, c); err == nil {
		t.Error("the author of a password was stored")
	}

	l.removePerson("bob")
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelHoldings})
	if len(l.S.LiveJoinTokens(l.Now)) != 2 || len(l.S.RAPI.Users) != 2 {
		t.Errorf("the state has the tokens %v and the users %v, want two of each", l.S.LiveJoinTokens(l.Now), l.S.RAPI.Users)
	}
	if l.S.CheckTokenAuthor(l.S.JoinTokens[l.own.ID], l.Now) == nil {
		t.Error("the removed person's token is accepted")
	}
}

// TestRecoveryFollowsHoldings recovers an outdated state with a map that lacks bob. The service's user
// must survive, although its record has changed with the removal.
func TestRecoveryFollowsHoldings(t *testing.T) {
	for want, change := range map[string]func(*holdingLab){
		"ended": func(l *holdingLab) { l.removePerson("bob") },
		"ended, work": func(l *holdingLab) { // a recovery from an outdated state revokes all open tokens
			l.renameBob(makeHolder("robert", 2))
		},
	} {
		l := newHoldingLab(t, state.LevelHoldings)
		old := l.S
		change(l)

		var err error
		l.S, err = state.Recover(old, state.Revival{
			Self: statetest.ID(1), Maps: [][]byte{l.S.Head().Payload}, Roster: l.S.Roster(), Gossip: l.S.Gossip, Issued: l.Now, Term: 1,
		})
		if err != nil || l.S.RAPI.User("deploy") == nil {
			t.Fatalf("got the error %v, or lost the user deploy", err)
		}
		if got := l.judge(); got != want {
			t.Errorf("the holdings are %q, want %q", got, want)
		}
	}
}
