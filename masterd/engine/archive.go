package engine

import (
	"slices"
	"time"

	"rolekey/masterd/state"
)

// Retention limits for finished jobs. The state keeps at most state.MaxEndedJobs finished jobs for
// users to inspect. The master archives jobs that ended more than keepFor ago, except for the newest
// keepAnyway jobs. It also archives the oldest jobs while their total size exceeds keepBytes. The audit
// log keeps its records of jobs for longer.
const (
	keepFor    = 30 * 24 * time.Hour
	keepAnyway = 100
	keepBytes  = 8 << 20
)

// Archivable returns the IDs of the finished jobs that exceed the age or size limit and should be
// archived, oldest first.
func Archivable(s *state.State, now time.Time) (ids []int64) {
	size, kept := 0, 0
	for _, j := range slices.Backward(s.SortedJobs()) {
		if !j.Status.Ended() {
			continue
		}

		size += measureJob(j)
		kept++
		if (size > keepBytes && kept > 1) || (kept > keepAnyway && now.Sub(j.End) > keepFor) {
			ids = append(ids, j.ID)
		}
	}

	slices.Reverse(ids)
	return ids
}

// measureJob estimates how many bytes a job takes.
func measureJob(j *state.Job) int {
	const overhead = 100 // size of an entry in bytes, excluding its text
	size := overhead + len(j.Data) + len(j.Error) + MeasureJSON(j.Findings)

	for i := range j.Ops {
		size += len(j.Ops[i]) + len(j.OpResult[i]) + len(j.Summary[i])
		for _, l := range j.Log[i] {
			size += overhead + len(l.Text)
		}
	}
	for _, p := range j.Progress {
		size += overhead + len(p.Text)
	}
	for _, u := range j.Unreachable {
		size += overhead + len(u.Node) + len(u.Answer)
	}
	for _, e := range j.Remaining {
		size += overhead + len(e.String())
	}

	return size
}
