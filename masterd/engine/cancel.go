package engine

import (
	"context"
	"errors"

	"rolekey/masterd/state"
)

// A job is canceled by setting its status to "canceling". The order of entries in the raft log decides
// whether the cancellation came in time. The commit of a job's change sets the status to "running", and
// the state refuses that commit if the status is already "canceling". So if the cancellation comes
// first, the change can never be committed. The engine then only has to mark the job as canceled, and
// stop it if it is running.

// CancelingUpdate returns the job update that requests the cancellation of job id.
func CancelingUpdate(id int64) state.JobUpdate {
	return state.JobUpdate{ID: id, Status: state.JobCanceling}
}

// IsCancelPending reports whether a job is being canceled and will never commit.
func IsCancelPending(j *state.Job) bool { return j.Status == state.JobCanceling && !j.HasCommitted() }

// ErrCanceled is the error with which the work on a canceled job stops.
var ErrCanceled = errors.New("the job is canceled")

// finishCancellations watches the state until ctx is done, and marks each job with a pending
// cancellation as canceled. If such a job is running, RunJob stops it.
func (r *Runner) finishCancellations(ctx context.Context) error {
	for {
		changed := r.master.Watch()
		for j := range r.master.State().ActiveJobs() {
			if !IsCancelPending(j) {
				continue
			}
			if err := r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Status: state.JobCanceled}); err != nil {
				return err
			}
		}

		if err := AwaitChannel(ctx, changed); err != nil {
			return err
		}
	}
}

// isOver reports whether a job's cancellation is pending, or the job has ended or does not exist any more.
func isOver(s *state.State, id int64) bool {
	j := s.Jobs[id]
	return j == nil || j.Status.Ended() || IsCancelPending(j)
}

// IsCanceling reports whether cancellation of the job has been requested, so that it must stop before
// its next operation.
func (r *Run) IsCanceling() bool {
	j := r.State().Jobs[r.Job.ID]
	return j != nil && j.Status == state.JobCanceling
}

// HasCommitted reports whether the running operation has committed its change.
func (r *Run) HasCommitted() bool {
	j := r.State().Jobs[r.Job.ID]
	return j != nil && (decodeCheckpoint(j, r.Index) != nil || j.OpStatus[r.Index] == state.JobSuccess)
}
