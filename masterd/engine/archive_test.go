package engine

import (
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
)

// TestOldAndLargeJobsAreArchived: the newest stay however old they are, one that is
// under way however large.
func TestOldAndLargeJobsAreArchived(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	jobs := func(n, size int, end time.Time, status state.JobStatus) *state.State {
		s := state.New()
		for id := int64(1); id <= int64(n); id++ {
			s.Jobs[id] = &state.Job{ID: id, Status: status, End: end, Error: strings.Repeat("x", size)}
		}
		return s
	}
	for name, c := range map[string]struct {
		s    *state.State
		want int
	}{
		"few old ones":          {jobs(keepAnyway, 1, now.Add(-2*keepFor), state.JobSuccess), 0},
		"many old ones":         {jobs(keepAnyway+7, 1, now.Add(-2*keepFor), state.JobError), 7},
		"many new ones":         {jobs(keepAnyway+7, 1, now.Add(-keepFor), state.JobSuccess), 0},
		"large ones":            {jobs(9, keepBytes/4, now, state.JobSuccess), 6},
		"one that is too large": {jobs(1, 2*keepBytes, now, state.JobSuccess), 0},
		"large ones under way":  {jobs(9, keepBytes/4, now, state.JobRunning), 0},
	} {
		ids := Archivable(c.s, now)
		if len(ids) != c.want || c.want > 0 && (ids[0] != 1 || ids[len(ids)-1] != int64(c.want)) {
			t.Errorf("%s: %v, want the first %d", name, ids, c.want)
		}
	}
}
