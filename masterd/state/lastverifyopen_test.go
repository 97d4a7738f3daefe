package state_test

import (
	"reflect"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/lastverify"
	"rolekey/masterd/state"
)

func TestOpenFindingsNeedTheirLevelAndAreBounded(t *testing.T) {
	one := lastverify.OpenFindings{{Check: lastverify.CheckKeyCopies, Finding: strayKey[0]}}
	for _, c := range []struct {
		level int
		open  lastverify.OpenFindings
		want  cluster.Code
	}{
		{lastverify.LevelOpenFindings - 1, lastverify.OpenFindings{}, cluster.CodeConflict},
		{lastverify.LevelOpenFindings, slices.Repeat(one, 2000), cluster.CodeTooLarge},
	} {
		l := newVerifyLab(t, c.level)
		if _, err := l.Try(state.KindJobUpdate, state.JobUpdate{ID: submit(l, 1), Coverage: &lastverify.VerifyCoverage{Open: c.open}}); code(err) != c.want {
			t.Errorf("%d findings at level %d: got %v, want %s", len(c.open), c.level, err, c.want)
		}
	}
}

// TestSnapshotKeepsOpenFindings: an empty list stays distinct from none, which marks a result of a lower level.
func TestSnapshotKeepsOpenFindings(t *testing.T) {
	for _, open := range []lastverify.OpenFindings{nil, {}, {{Check: lastverify.CheckKeyCopies, Finding: strayKey[0]}}} {
		l := newVerifyLab(t, lastverify.LevelOpenFindings)
		runJob(l, verifyOp, state.JobUpdate{Status: state.JobSuccess, Findings: strayKey, Coverage: &lastverify.VerifyCoverage{Open: open}})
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
