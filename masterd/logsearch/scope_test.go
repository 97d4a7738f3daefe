package logsearch

import (
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

func TestRemovedMachinesAreNamed(t *testing.T) {
	l := newLab(2, replyWithEvent)
	l.state.Removed = []state.Tombstone{
		{Name: "long-ago", Removed: day.Add(-time.Hour)},
		{Name: "gone", Removed: day.Add(time.Hour)},
		{Name: l.nodes[0].Name, Removed: day.AddDate(0, 1, 0)},
	}

	for searched, want := range map[int][]string{2: {"gone", "node0000"}, 1: {"node0000"}} {
		got, err := New().SearchEvents(t.Context(), l, l.state, l.nodes[:searched], query)
		names := got.Findings.SelectCode(finding.AuditGap).ListNames(finding.KindNode)
		if err != nil || !slices.Equal(names, want) || got.Findings.LeavesOpen() {
			t.Errorf("%d nodes: got %v and %v, want an advisory finding about %v", searched, got.Findings, err, want)
		}
	}
}

func TestFullListOfTombstonesMayLackMachines(t *testing.T) {
	s := state.New()
	for i := range state.MaxRemoved {
		if forgotten := describeScope(s, nil).Forgotten; !forgotten.IsZero() {
			t.Fatalf("with %d tombstones: got %s, want that none is forgotten", i, forgotten)
		}
		s.Removed = append(s.Removed, state.Tombstone{Removed: day.Add(time.Duration(i))})
	}
	if got := describeScope(s, nil).Forgotten; !got.Equal(day) {
		t.Errorf("got %s, want the time of the oldest tombstone", got)
	}
}

func TestNodesOfThePreviousReleaseGetOnlyMembersThatTheyKnow(t *testing.T) {
	s := state.New()
	s.Admins = []state.Admin{{Name: "alice"}}
	s.Removed = []state.Tombstone{{Name: "node4.example", UUID: cluster.NewUUID()}}
	q := completeQuery(s, auditsearch.Query{Person: "Alice", About: "node4", Limit: 5})
	if q.Person != "alice" || q.AboutID != s.Removed[0].UUID {
		t.Errorf("got %+v, want the stored spelling and the removed node's UUID", q)
	}

	s.FeatureLevel = state.LevelHistory - 1
	if got := prepareRequest(s, q); got.About != "" || !got.AboutID.IsZero() || got.Limit != auditsearch.MaxLimit {
		t.Errorf("below the level: got %+v, want all events of the person", got)
	}
	s.FeatureLevel = state.LevelHistory
	if got := prepareRequest(s, q); got.About != q.About || got.Limit != q.Limit {
		t.Errorf("at the level: got %+v, want %+v", got, q)
	}
}
