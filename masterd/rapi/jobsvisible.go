package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/internal/redact"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// Every route takes its jobs from these functions. Only callers who may list the administrators
// see what jobs say about them.

func seesPeople(r *http.Request) bool { return getCaller(r).Permission.Allows(cluster.PermissionAdmin) }

// showJob returns a job as the caller may see it.
func showJob(r *http.Request, s *state.State, j *state.Job) *state.Job {
	if seesPeople(r) {
		return j
	}
	return redact.NewFilter(s).HideInJob(j)
}

// listJobHeads returns all jobs, without logs and results, as the caller may see them.
func listJobHeads(r *http.Request, s *state.State) []wire.JobHead {
	show := func(j *state.Job) *state.Job { return j }
	if !seesPeople(r) {
		show = redact.NewFilter(s).HideInHead
	}
	list := []wire.JobHead{}
	for _, j := range s.SortedJobs() {
		list = append(list, jobHead(show(j)))
	}
	return list
}
