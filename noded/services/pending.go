package services

import work "rolekey/internal/report/pending"

// ListPending reports the update of the grants' files as pending work until they fully match the map.
func (f *Follower) ListPending() []work.Work {
	want := f.cfg.Want()
	follows := f.status.follows(want.List, want.Trust, true)
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if !want.Known || (follows && !f.status.busy) {
		return nil
	}
	return work.Report(work.Grants, "", f.status.lastError)
}
