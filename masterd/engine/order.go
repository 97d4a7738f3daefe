package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// Jobs normally run in the order of their IDs. But a revocation submitted by root on the master has
// priority. Until that revocation has finished, only root's changes run, in the order of their IDs. Any
// other running job is suspended, and is later resumed in the same way as after a change of master. The
// order depends only on the state, so every master chooses the same job.
//
// A demotion by "rolekey ganeti sync" has the same priority over other jobs, but waits for root's
// revocations.
//
// Revocations also run ahead of key renewals that root has submitted. Root's other changes wait for an
// earlier renewal, because such a change may modify what the renewal replaces.

// SuspendGrace is how long a job that has committed its change may keep running before it is suspended
// in favor of a revocation. Most jobs finish within that time, which avoids running their hooks twice.
// A key renewal gets no grace period, because it takes many seconds in a large cluster.
const SuspendGrace = time.Second

// errSuspended is the cause with which a job's context is canceled when a revocation must run first.
var errSuspended = errors.New("a revocation goes first")

// NextJob returns the job that should run now, or nil if the queue is empty.
func NextJob(s *state.State) *state.Job {
	active := listQueue(s)
	if len(active) == 0 {
		return nil
	}
	if len(active) == 1 {
		return active[0]
	}

	if !slices.ContainsFunc(active, (*state.Job).IsRootRevocation) {
		return chooseWithSyncPriority(active)
	}

	own := preemptRenewals(slices.DeleteFunc(active, func(j *state.Job) bool { return !j.IsRootChange() }), (*state.Job).IsRootRevocation)
	if i := slices.IndexFunc(own, func(j *state.Job) bool { return !isReporting(j) }); i > 0 && own[i].IsRootRevocation() {
		return own[i]
	}
	return own[0]
}

// listQueue returns the jobs that are running or waiting in the queue, ordered by ID.
func listQueue(s *state.State) []*state.Job {
	return slices.DeleteFunc(slices.Collect(s.ActiveJobs()), func(j *state.Job) bool { return IsCancelPending(j) || hasLeftQueue(j) })
}

// chooseWithSyncPriority selects the next job when root on the master has no revocation in the queue.
// It normally selects the oldest job. But while a demotion by "rolekey ganeti sync" is queued, only
// such demotions and root's changes are eligible.
func chooseWithSyncPriority(active []*state.Job) *state.Job {
	if !slices.ContainsFunc(active, (*state.Job).IsSyncDemotion) {
		return active[0]
	}
	ordered := slices.DeleteFunc(active, func(j *state.Job) bool { return !j.IsSyncDemotion() && !j.IsRootChange() })
	return preemptRenewals(ordered, (*state.Job).IsSyncDemotion)[0]
}

// preemptRenewals lets a revocation run ahead of key renewals. It skips the renewals in the queue, and
// tests the first other job with revokes(). If that job is a revocation, the result is the queue
// without the renewals. Otherwise the queue is returned unchanged.
func preemptRenewals(queue []*state.Job, revokes func(*state.Job) bool) []*state.Job {
	if others := slices.DeleteFunc(slices.Clone(queue), isRenewal); len(others) > 0 && revokes(others[0]) {
		return others
	}
	return queue
}

// isRenewal reports whether j only replaces keys or certificates. It returns false for the short
// renewal job that completes the removal of a node.
func isRenewal(j *state.Job) bool {
	return !j.HasOp(func(op opcode.Request) bool { return op.ID != opcode.ClusterRenewCrypto || op.AfterRemoval })
}

// isReporting reports whether j has already committed the revocation of a person's access, and is only
// waiting for nodes and hooks. The next revocation may run ahead of such a job, since that does not reorder
// the committed changes.
func isReporting(j *state.Job) bool {
	return len(j.Ops) == 1 && j.HasCommitted() && ops.HasTrait(j, ops.OnlyReportsAfterCommit) && j.IsRootRevocation()
}

// MustYield reports whether the running job must be suspended so that a revocation can run first. The
// dry run of a revocation suspends only jobs with the trait ops.Yields.
func MustYield(s *state.State, running *state.Job) bool {
	first := NextJob(s)
	switch {
	case first == nil || first.ID == running.ID || running.Status.Ended() || IsCancelPending(running):
		return false
	case running.IsRootChange() && ((!isReporting(running) && !isRenewal(running)) || first.ID < running.ID):
		return false
	case ops.HasTrait(running, ops.Yields):
		return true
	}
	return slices.ContainsFunc(listQueue(s), func(j *state.Job) bool {
		return j.ID > running.ID && (j.IsRootRevocation() || j.IsSyncDemotion()) && !j.HasOp(func(op opcode.Request) bool { return op.DryRun })
	})
}

// watchSuspension returns a context that is canceled with errSuspended when job id must be suspended. Calling
// stop terminates the watching goroutine and waits for it to exit.
func (r *Runner) watchSuspension(ctx context.Context, id int64) (finishLock context.Context, stop func()) {
	finishLock, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if r.awaitYield(finishLock, id) == nil {
			cancel(errSuspended)
		}
	}()
	return finishLock, func() {
		cancel(context.Canceled)
		<-done
	}
}

// awaitYield blocks until the running job id must be suspended, and then returns nil. It returns an
// error if ctx is done first.
func (r *Runner) awaitYield(ctx context.Context, id int64) error {
	for graced := false; ; {
		changed := r.master.Watch()
		s := r.master.State()

		var err error
		switch j := s.Jobs[id]; {
		case j == nil || !MustYield(s, j):
			err = AwaitChannel(ctx, changed)
		case graced || !j.HasCommitted() || isRenewal(j):
			return nil
		default:
			graced = true
			err = task.Pause(ctx, SuspendGrace, nil)
		}
		if err != nil {
			return err
		}
	}
}

func isSuspended(finishLock context.Context) bool {
	return errors.Is(context.Cause(finishLock), errSuspended)
}

// suspendJob sets the status of a suspended job to "waiting", and logs the reason. The job may have a
// change whose commit is still in flight. That change precedes the status update in the raft log, so
// the next job will see the change.
func (r *Runner) suspendJob(ctx context.Context, run *Run) error {
	j := run.Job
	r.log.Info("job suspended", zap.Int64("job", j.ID), zap.Strings("summary", j.Summary))
	first := "a revocation by root on the master"
	if next := NextJob(r.master.State()); next != nil && next.IsSyncDemotion() {
		first = "a demotion in Ganeti"
	}
	line := state.LogLine{Op: run.Index, Text: " - INFO: This job waits for " + first + ", and continues afterwards"}
	err := r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Status: state.JobWaiting, Log: []state.LogLine{line}})
	if err == nil && run.IsCanceling() {
		// A job that is being canceled cannot change to "waiting", so the update was refused. Commit
		// only the log line.
		err = r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Log: []state.LogLine{line}})
	}
	return err
}

// markResumed sets the status of a suspended job back to "running". It skips a job that has not
// committed a change yet, because that job's commit will set the status.
func (r *Runner) markResumed(ctx context.Context, j *state.Job) error {
	if j.Status != state.JobWaiting || !j.HasCommitted() {
		return nil
	}
	return r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Status: state.JobRunning})
}

// updateActive commits the update u of job j. It is not an error if the state refuses the update
// because the job has ended or is being canceled.
func (r *Runner) updateActive(ctx context.Context, j *state.Job, u state.JobUpdate) error {
	_, err := r.master.Change(withSubmitter(ctx, j), state.KindJobUpdate, u, j.Actor, j.RequestID)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil || isTooLate(err):
		return nil
	}
	return fmt.Errorf("update job %d: %w", j.ID, err)
}

// isTooLate reports whether err means that a job update was refused because the job's current status
// does not allow it, or the job is gone.
func isTooLate(err error) bool {
	c := cluster.CodeOf(err)
	return c == cluster.CodeConflict || c == cluster.CodeNotFound
}
