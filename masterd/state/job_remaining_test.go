package state_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// endWithRemaining ends a job with a list, and returns the list that a snapshot then has.
func endWithRemaining(t *testing.T, level int, list remaining.List) remaining.List {
	t.Helper()
	lab, g := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}, statetest.Genesis()
	g.FeatureLevel = level
	lab.Do(state.KindGenesis, g)
	lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(`{}`)}, Summary: []string{"test"}})
	if _, err := lab.Try(state.KindJobUpdate, state.JobUpdate{ID: 1, Remaining: list[:1]}); (err == nil) != (level >= state.LevelVerbatim) {
		t.Errorf("the member at level %d: %v", level, err)
	}
	u := state.JobUpdate{ID: 1, Status: state.JobSuccess}
	if err := u.SetRemaining(list, level); err != nil {
		t.Fatal(err)
	}
	lab.Do(state.KindJobUpdate, u)
	snapshot, err := state.EncodeSnapshot(lab.S)
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.DecodeSnapshot(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	return s.Jobs[1].ListRemaining()
}

func TestJobKeepsRemainingAccess(t *testing.T) {
	entry := func(node string, i int, severity remaining.Severity) remaining.Entry {
		return remaining.Entry{
			ID: fmt.Sprint(i), Holder: remaining.Holder{Kind: remaining.Person, Name: "bob"}, Node: cluster.Name(node),
			Severity: severity, Detail: strings.Repeat("<", 100), Until: new(statetest.Epoch),
		}
	}
	var long remaining.List
	for i := range 2000 {
		long = append(long, entry("a.example", i, remaining.Listed))
	}
	long = append(long, entry("a.example", 2000, remaining.Open), entry("z.example", 2001, remaining.Listed))
	for _, level := range []int{state.LevelLeaders, state.LevelVerbatim} {
		if got := endWithRemaining(t, level, long[:2]); !reflect.DeepEqual(got, long[:2]) {
			t.Errorf("level %d: %v", level, got)
		}
		got := endWithRemaining(t, level, long)
		last := got[len(got)-1]
		if !got.IsPending() || !strings.Contains(last.Detail, fmt.Sprint(len(long)-len(got)+1, " more entries")) {
			t.Errorf("level %d: %d entries end with %v", level, len(got), last)
		}
		if !slices.ContainsFunc(got, func(e remaining.Entry) bool { return e.Node == "z.example" }) {
			t.Errorf("level %d: one node has displaced another", level)
		}
	}
}
