package state_test

import (
	"reflect"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

func TestOpenFindingsNeedTheirLevelAndAreBounded(t *testing.T) {
	one := state.OpenFindings{{Check: state.CheckKeyCopies, Finding: strayKey[0]}}
	for _, c := range []struct {
		level int
		open  state.OpenFindings
		want  cluster.Code
	}{
		{state.LevelOpenFindings - 1, state.OpenFindings{}, cluster.CodeConflict},
		{state.LevelOpenFindings, slices.Repeat(one, 2000), cluster.CodeTooLarge},
	} {
		l := newVerifyLab(t, c.level)
		if _, err := l.Try(state.KindJobUpdate, state.JobUpdate{ID: submit(l, 1), Coverage: &state.VerifyCoverage{Open: c.open}}); code(err) != c.want {
			t.Errorf("%d findings at level %d: got %v, want %s", len(c.open), c.level, err, c.want)
		}
	}
}

// TestSnapshotKeepsOpenFindings: an empty list stays distinct from none, which marks a result of a lower level.
func TestSnapshotKeepsOpenFindings(t *testing.T) {
	for _, open := range []state.OpenFindings{nil, {}, {{Check: state.CheckKeyCopies, Finding: strayKey[0]}}} {
		l := newVerifyLab(t, state.LevelOpenFindings)
		runJob(l, verifyOp, state.JobUpdate{Status: state.JobSuccess, Findings: strayKey, Coverage: &state.VerifyCoverage{Open: open}})
		snapshot, err := state.EncodeSnapshot(l.S)
		if err != nil {
			t.Fatal(err)
		}
		s, err := state.DecodeSnapshot(snapshot)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.LastVerify.Open; !reflect.DeepEqual(got, open) {
			t.Errorf("got %#v, want %#v", got, open)
		}
	}
}
