package state

import (
	"iter"
	"slices"
)

// jobIndex holds the sorted numbers of active and ended jobs. It keeps commits fast when
// the state contains thousands of jobs. It is derived from the jobs. Older states share
// its slices, so these must not be changed.
type jobIndex struct {
	active, ended []int64
}

// put adds j to the active jobs or, if it has ended, moves it to the ended jobs.
func (x *jobIndex) put(j *Job) {
	if !j.Status.Ended() {
		x.active = withID(x.active, j.ID)
		return
	}
	x.active = withoutID(x.active, j.ID)
	x.ended = withID(x.ended, j.ID)
}

func withID(ids []int64, id int64) []int64 {
	i, ok := slices.BinarySearch(ids, id)
	if ok {
		return ids
	}
	return slices.Insert(slices.Clip(ids), i, id)
}

func withoutID(ids []int64, id int64) []int64 {
	i, ok := slices.BinarySearch(ids, id)
	switch {
	case !ok:
		return ids
	case i == 0:
		return ids[1:]
	}
	return slices.Delete(slices.Clone(ids), i, i+1)
}

func indexJobs(jobs map[int64]*Job) (x jobIndex) {
	for id, j := range jobs {
		if j.Status.Ended() {
			x.ended = append(x.ended, id)
		} else {
			x.active = append(x.active, id)
		}
	}
	slices.Sort(x.active)
	slices.Sort(x.ended)
	return x
}

// ActiveJobs returns the jobs that have not ended, in the order of their IDs.
func (s *State) ActiveJobs() iter.Seq[*Job] {
	return func(yield func(*Job) bool) {
		for _, id := range s.index.active {
			if !yield(s.Jobs[id]) {
				return
			}
		}
	}
}
