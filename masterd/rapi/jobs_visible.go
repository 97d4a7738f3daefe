package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/redact"
	"rolekey/masterd/state"
)

// Every handler that returns jobs gets them through the functions in this file. They hide what a job
// reveals about administrators, unless the caller is allowed to list the administrators.

func seesPeople(r *http.Request) bool { return getCaller(r).Permission.Allows(cluster.PermissionAdmin) }

// showJob returns j, with the information about administrators removed unless the caller has admin
// permission.
func showJob(r *http.Request, s *state.State, j *state.Job) *state.Job {
	if seesPeople(r) {
		return j
	}
	return redact.NewFilter(s).HideInJob(j)
}

// listJobHeads returns all jobs without their logs and results. Information about administrators is
// removed unless the caller has admin permission.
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
