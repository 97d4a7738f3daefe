package leader

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/masterd/state"
)

// TestMasterArchivesJobs that ended long ago, without being asked.
func TestMasterArchivesJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 150
		lab := labOf(t, 1, 60)
		for range n {
			id := lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{}`)}, Summary: []string{"x"}}).JobID
			lab.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Status: state.JobSuccess})
		}
		lab.Now = lab.Now.Add(60 * 24 * time.Hour)
		r := newReign(t, lab)
		r.world.up(members(1, 2)...)
		r.lead()
		time.Sleep(time.Minute)
		if jobs := r.l.cfg.Raft.State().Jobs; len(jobs) >= n || jobs[n] == nil || jobs[1] != nil {
			t.Errorf("%d jobs are left", len(jobs))
		}
	})
}
