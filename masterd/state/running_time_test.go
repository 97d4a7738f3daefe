package state_test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

const farAhead = 400 * 24 * time.Hour

func startRunning(l *statetest.Lab) *statetest.Lab {
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: clocks.Level})
	advanceClocks(l, 0, time.Second)
	return l
}

func advanceClocks(l *statetest.Lab, date, running time.Duration) {
	l.Now, l.Running = l.Now.Add(date), l.Running+running
	l.Do(state.KindTick, state.Tick{})
}

// issueAndRevoke gives a node the grant postgres, and takes it away.
func issueAndRevoke(l *statetest.Lab, i int) *state.GrantAuthority {
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), AddTags: []string{"db"}})
	issue(l, i)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), DelTags: []string{"db"}})
	return l.S.Grants.Authority("services")
}

func TestPruningNeedsDateAndRunningTime(t *testing.T) {
	for name, c := range map[string]struct {
		date, running          time.Duration
		older, recovered, kept bool
	}{
		"date":                       {date: farAhead, running: time.Minute, kept: true},
		"running time":               {running: farAhead, kept: true},
		"both":                       {date: time.Hour, running: time.Hour},
		"older record":               {date: farAhead, running: time.Hour, older: true, kept: true},
		"older record, a year later": {date: farAhead, running: farAhead, older: true},
		"recovered, date":            {date: farAhead, running: time.Minute, recovered: true, kept: true},
		"recovered, both":            {date: time.Hour, running: time.Hour, recovered: true},
	} {
		l := granting(t)
		if !c.older {
			startRunning(l)
		}
		issue(l, 2)
		issueAndRevoke(l, 3)
		if c.older {
			startRunning(l)
		}
		var err error
		if l.S, err = state.DecodeSnapshot(snapshot(t, l.S)); err != nil {
			t.Fatal(err)
		}
		if c.recovered {
			l.S = mustRecover(t, l.S, revival(l, 1))
		}
		advanceClocks(l, c.date, c.running)
		a := issueAndRevoke(l, 2)
		for i := 2; i <= 3; i++ {
			if a.HasRevoked(grants.SerialOf(statetest.ID(i), 1, 1, "postgres")) != c.kept {
				t.Errorf("%s: the first certificate of node %d is listed: %t", name, i, !c.kept)
			}
		}
		if lost := l.S.Revocations.Grants; !c.older && (len(lost) == 2) != c.kept {
			t.Errorf("%s: lost grants %v", name, lost)
		}
	}
}

func TestLowerLevelsStoreNoRunningTime(t *testing.T) {
	l := granting(t)
	l.Running = time.Hour
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: clocks.Level - 1})
	issueAndRevoke(l, 2)
	for _, b := range append(l.Log, snapshot(t, l.S)) {
		if bytes.Contains(b, []byte(`"running":`)) || bytes.Contains(b, []byte(`"keep":`)) {
			t.Errorf("stored: %s", b)
		}
	}
	if _, err := l.Try(state.KindTick, state.Tick{}); err == nil {
		t.Error("a tick is accepted")
	}
}

func TestListsAreNotLeftAhead(t *testing.T) {
	l := startRunning(granting(t))
	right := l.Now
	advanceClocks(l, 24*time.Hour, time.Minute)
	if a := issueAndRevoke(l, 2); grants.IsDatedAhead(a.Updated, right) {
		t.Errorf("a short jump dates the list %s", a.Updated)
	}
	advanceClocks(l, 24*time.Hour, 24*time.Hour)
	ahead, trust := issueAndRevoke(l, 2), l.S.Roster().Settings().Grants
	advanceClocks(l, -24*time.Hour, time.Second)
	a := l.S.Grants.Authority("services")
	if !a.Updated.Equal(l.Now) || a.Number <= ahead.Number || len(a.Revoked) != len(ahead.Revoked) || l.S.Roster().Settings().Grants == trust {
		t.Errorf("after a long jump: %+v, before %+v", a, ahead)
	}
}

func TestFullTableBlocksNoRenewal(t *testing.T) {
	l := startRunning(granting(t))
	for range 5100 { // only the date advances
		issue(l, 2)
	}
	if first := l.S.Node(statetest.ID(2)).Issued.Live[0].From; first <= 100 || first > 1000 {
		t.Errorf("the oldest issue is %d", first)
	}
}

func TestJumpAheadKeepsCertificatesOfPeople(t *testing.T) {
	l := startRunning(newPeopleLab(t))
	c := mustFetch(l, "alice")
	advanceClocks(l, farAhead, time.Second)
	replaceLogin(l, "bob")
	for range state.MaxPersonCertificates {
		l.Now = l.Now.Add(time.Second)
		mustFetch(l, "bob")
	}
	advanceClocks(l, -farAhead, time.Second)
	mustFetch(l, "bob")
	if l.S.Grants.Authority("one").HasRevoked(c.Serial) {
		t.Error("the date has revoked a certificate")
	}
	if replaceLogin(l, "alice"); !l.S.Grants.Authority("one").HasRevoked(c.Serial) {
		t.Error("the certificate cannot be revoked")
	}
}

func TestFutureClearanceIsWithdrawn(t *testing.T) {
	l := startRunning(granting(t))
	advanceClocks(l, farAhead, time.Second)
	l.Do(state.KindRevocationsConfirm, state.RevocationsConfirm{Cleared: []state.ClearedNodes{{CompletedRevocations: state.CompletedRevocations{Time: l.Now}}}})
	advanceClocks(l, -farAhead, time.Second)
	if c := l.S.Revocations.FindCompletedRevocations(statetest.ID(2)); c.Time.After(l.Now) {
		t.Errorf("ends until %s count as confirmed", c.Time)
	}
}

func TestFutureDateBlocksNoHostKeys(t *testing.T) {
	l := startRunning(hostLab(t))
	advanceClocks(l, farAhead, time.Second)
	l.Do(state.KindHostKeysClaim, hostClaim(l, 2, hostKeyOf(2, "host"), hostKeyOf(2, "new")))
	advanceClocks(l, -farAhead, time.Second)
	l.Do(state.KindHostKeysClaim, hostClaim(l, 2, hostKeyOf(2, "host")))
	shows(t, l, 2, hostKeyOf(2, "host"))
}

// TestFullListDropsOnlyExpiredEntries: the limit counts for more than the running time, but not than the date.
func TestFullListDropsOnlyExpiredEntries(t *testing.T) {
	suite.Require(t, suite.Slow)
	l := startRunning(granting(t))
	full := make([]state.Revoked, state.MaxRevoked)
	for i := range full {
		full[i] = state.Revoked{Until: l.Now.Add(farAhead), Keep: farAhead}
		binary.BigEndian.PutUint32(full[i].Serial[:], uint32(i))
	}
	full[0].Until, full[1].Until = l.Now.Add(-time.Hour), l.Now.Add(-2*time.Hour)
	newer, older := full[0].Serial, full[1].Serial
	l.S.Grants.Authority("services").Revoked = full
	if a := issueAndRevoke(l, 2); len(a.Revoked) != state.MaxRevoked || a.HasRevoked(older) || !a.HasRevoked(newer) {
		t.Errorf("%d entries; want only the oldest one dropped", len(a.Revoked))
	}
	issueAndRevoke(l, 3)
	if a := issueAndRevoke(l, 1); len(a.Revoked) != state.MaxRevoked+1 || a.HasRevoked(newer) {
		t.Errorf("%d entries; want all that have not expired", len(a.Revoked))
	}
}
