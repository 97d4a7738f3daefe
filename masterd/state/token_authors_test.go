package state_test

import (
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/pki"
)

// makeTokenAsDeploy lets the user deploy make a join token, a moment after the last change.
func (l *holdingLab) makeTokenAsDeploy() pki.Record {
	l.Now = l.Now.Add(time.Second)
	r := l.Record(4)
	r.Actor = state.FormatUserActor("deploy")
	l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: r})
	return r
}

func TestTokenOfAnEarlierPasswordHasNoKnownAuthor(t *testing.T) {
	l := newHoldingLab(t, state.LevelHoldings)
	r := l.makeTokenAsDeploy()
	l.setPassword("deploy", "second", "alice")
	l.removePerson("bob")
	if !l.S.FindUnattributed(l.Now).HasToken(r.ID) {
		t.Error("a token that was made with bob's password counts as alice's")
	}

	if r = l.makeTokenAsDeploy(); l.S.FindUnattributed(l.Now).HasToken(r.ID) {
		t.Error("a token that was made with alice's password has no known author")
	}
}

func TestTokensEndWithAKnownPassword(t *testing.T) {
	l := newHoldingLab(t, state.LevelHoldings)
	l.removePerson("bob")
	r := l.makeTokenAsDeploy()

	for _, c := range []struct {
		password string
		want     pki.RecordState
	}{{"first", pki.RecordOpen}, {"second", pki.RecordRevoked}} {
		l.setPassword("deploy", c.password, "alice")
		if got := l.S.JoinTokens[r.ID].State; got != c.want {
			t.Errorf("with the %s password the token is %s, want %s", c.password, got, c.want)
		}
	}
}
