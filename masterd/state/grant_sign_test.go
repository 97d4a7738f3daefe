package state_test

import (
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestNewerListsHaveHigherNumbers: the lists of the nodes and the daily ones form one sequence.
func TestNewerListsHaveHigherNumbers(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelVerbatim})
	describe(l, exampleGrants)
	a := l.S.Grants.Authorities[0]
	last := &a
	for day := range 3660 {
		next := l.S.DailyList(a, l.Now.Add(time.Duration(day)*24*time.Hour))
		if next.Number <= last.Number || day > 0 && !next.Updated.After(last.Updated) {
			t.Fatalf("day %d: list %d of %v follows list %d of %v", day, next.Number, next.Updated, last.Number, last.Updated)
		}
		last = next
	}
	root := state.NewRoot{Authority: a.Name, Cert: []byte("next"), Key: a.Roots[0].Key}
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesPrepare, New: []state.NewRoot{root}})
	if next := l.S.Grants.Authorities[0].Number; next <= last.Number {
		t.Errorf("the nodes' list %d follows the daily list %d", next, last.Number)
	}
}
