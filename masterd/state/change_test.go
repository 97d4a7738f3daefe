package state_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func makeLabAt(t *testing.T, level int) *statetest.Lab {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	return l
}

// proposeFrom returns the command as a replica reads it from the log.
func proposeFrom(t *testing.T, l *statetest.Lab, kind string, body any, meta state.Meta) state.Command {
	t.Helper()
	meta.Time = l.Now
	c, err := state.Propose(l.S, kind, body, meta)
	if err != nil {
		t.Fatal(err)
	}
	text, err := state.EncodeCommand(c)
	if err == nil {
		c, err = state.DecodeCommand(text)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOriginNeedsItsLevel(t *testing.T) {
	job := state.JobSubmit{Ops: []json.RawMessage{[]byte("{}")}, Summary: []string{"A"}}
	meta := state.Meta{Person: "alice", Address: "192.0.2.7:1", Reason: "ticket 4712"}
	low, high := makeLabAt(t, state.LevelHistory-1), makeLabAt(t, state.LevelHistory)
	old, current := proposeFrom(t, low, state.KindJobSubmit, job, meta), proposeFrom(t, high, state.KindJobSubmit, job, meta)

	if s, r := low.S.Apply(old, 9, 1); old.Person+old.Address+old.Reason != "" || s.Jobs[r.JobID].Reason != "" || r.InHistory {
		t.Errorf("below the level, got %q, %q, %q and %+v, want none of the additions", old.Person, old.Address, old.Reason, r)
	}
	if s, r := high.S.Apply(current, 9, 1); current.Person != meta.Person || current.Address != meta.Address || s.Jobs[r.JobID].Reason != meta.Reason || !r.InHistory {
		t.Errorf("at the level, got %q, %q, %q and %+v, want %+v", current.Person, current.Address, current.Reason, r, meta)
	}
	if _, r := low.S.Apply(current, 9, 1); r.Err == nil {
		t.Error("a command with a reason is applied below the level")
	}
	if _, r := high.S.Apply(old, 9, 1); r.Err != nil || !r.InHistory {
		t.Errorf("a command that was proposed before the level rose has the result %+v, want it in the history", r)
	}
}

func TestOriginIsNeverRefused(t *testing.T) {
	l := makeLabAt(t, state.LevelHistory)
	long := "\xff" + strings.Repeat("é", 1000)
	c := proposeFrom(t, l, state.KindTick, state.Tick{}, state.Meta{Person: long, Address: long, Reason: long})
	if want := strings.Repeat("é", 127); c.Person != want || c.Address != want || c.Reason != want {
		t.Errorf("got %q, %q and %q, want each to be %q", c.Person, c.Address, c.Reason, want)
	}

	// This command has room for the person, but not for the reason.
	archive := state.JobArchive{IDs: make([]int64, (state.MaxCommand-250)/2)}
	c = proposeFrom(t, l, state.KindJobArchive, archive, state.Meta{Person: "alice", Reason: long})
	if c.Person != "alice" || c.Reason != "" {
		t.Errorf("the largest command has %q and %q, want only the person", c.Person, c.Reason)
	}
}

func TestDismissalCarriesTheDescriptionsThatFit(t *testing.T) {
	var all state.RemainingDismiss
	for i := range 2000 {
		all.IDs = append(all.IDs, fmt.Sprint(i))
		all.Entries = append(all.Entries, "\xff"+strings.Repeat("x", 1000))
	}

	for level, want := range map[int]bool{state.LevelHistory - 1: false, state.LevelHistory: true} {
		l := makeLabAt(t, level)
		before := l.S
		l.Do(state.KindRemainingDismiss, all)
		change, err := before.ApplyEntry(l.Log[len(l.Log)-1], 9, 1)
		if err != nil {
			t.Fatal(err)
		}

		got, _ := change.DescribeBody().(state.RemainingDismiss)
		if len(got.IDs) != len(all.IDs) || (len(got.Entries) > 0) != want {
			t.Errorf("level %d: got %d IDs and %d descriptions, want all IDs, and descriptions: %v", level, len(got.IDs), len(got.Entries), want)
		}
	}
}
