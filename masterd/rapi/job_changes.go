package rapi

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

func (a *api) cancelJob(r *http.Request) (any, error) {
	if hasFlag(r, flagDryRun) {
		return runCall(a, r, ops.JobCancel, jobID(r), a.simulateCancellation)
	}
	return runCall(a, r, ops.JobCancel, jobID(r), a.commitCancellation)
}

// simulateCancellation answers whether job id could be canceled in the state s.
func (a *api) simulateCancellation(r *http.Request, s *state.State, id int64) (any, error) {
	if err := ops.Cancelable(s, id); err != nil {
		return a.answerCancellation(r, id, err)
	}
	return []any{true, fmt.Sprintf("Job %d would be canceled", id)}, nil
}

func (a *api) archiveJobs(r *http.Request) (any, error) {
	return decodeCall(a, r, ops.JobArchive, a.commitArchive)
}

// answerCancellation builds the response to a request to cancel job id, in Ganeti's form [success,
// message]. err is the result of Backend.Cancel. If it is nil, answerCancellation first waits briefly
// for the job to stop.
func (a *api) answerCancellation(r *http.Request, id int64, err error) (any, error) {
	tooLate := []any{false, fmt.Sprintf("Job %d is no longer waiting in the queue", id)}
	switch {
	case errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}):
		return []any{false, fmt.Sprintf("Job %d not found", id)}, nil
	case errors.Is(err, &cluster.Error{Code: cluster.CodeConflict}):
		return tooLate, nil
	case err != nil:
		return nil, a.explainLostLeadership(r, err)
	}

	switch a.awaitCancellation(r, id) {
	case state.JobCanceled:
		return []any{true, fmt.Sprintf("Job %d canceled", id)}, nil
	case state.JobSuccess, state.JobError:
		return tooLate, nil
	}
	return []any{true, fmt.Sprintf("Job %d will be canceled", id)}, nil
}

// maxCancel is how long a cancellation request waits for the job to stop.
const maxCancel = 5 * time.Second

// awaitCancellation waits up to maxCancel for a job that is being canceled to stop, and returns its
// status. A job that has disappeared from the state is reported as canceled.
func (a *api) awaitCancellation(r *http.Request, id int64) state.JobStatus {
	limit := time.NewTimer(maxCancel)
	defer limit.Stop()

	for {
		changed := a.b.Watch() // call Watch before State, so that no change in between is missed
		s, err := a.b.State()
		if err != nil {
			return state.JobCanceling
		}

		j := s.Jobs[id]
		if j == nil {
			return state.JobCanceled
		}
		if j.Status.Ended() {
			return j.Status
		}

		select {
		case <-changed:
		case <-limit.C:
			return j.Status
		case <-r.Context().Done():
			return j.Status
		}
	}
}
