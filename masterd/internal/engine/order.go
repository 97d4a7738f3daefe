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
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Jobs run in the order of their numbers, except while a revocation by root is active. Then
// only root's own changes run, in their order. A job that is running is suspended, and is
// later resumed as after a change of master. The order follows from the state alone, so
// every master chooses the same job. A demotion by Ganeti's sync passes the same jobs as root's
// revocations, but waits for these.
//
// Revocations also pass root's renewals. Root's other changes do not: they may change what a
// renewal replaces.

// SuspendGrace is how long a job that has committed its change may go on before it is
// suspended. Most jobs end within that time, and their hooks need not run twice. A renewal gets
// no such time, because it takes many seconds in a large cluster.
const SuspendGrace = time.Second

// errSuspended is why the work for a job stops when a revocation goes first.
var errSuspended = errors.New("a revocation goes first")

// NextJob returns the job that is to run, or nil.
func NextJob(s *state.State) *state.Job {
	active := listQueue(s)
	if len(active) == 0 {
		return nil
	}
	if len(active) == 1 {
		return active[0]
	}
	if !slices.ContainsFunc(active, (*state.Job).IsRootRevocation) {
		return chooseBesideSync(active)
	}
	own := passRenewals(slices.DeleteFunc(active, func(j *state.Job) bool { return !j.IsRootChange() }), (*state.Job).IsRootRevocation)
	if i := slices.IndexFunc(own, func(j *state.Job) bool { return !isReporting(j) }); i > 0 && own[i].IsRootRevocation() {
		return own[i]
	}
	return own[0]
}

// listQueue returns the jobs that run or wait in the queue, in the order of their numbers.
func listQueue(s *state.State) []*state.Job {
	return slices.DeleteFunc(slices.Collect(s.ActiveJobs()), func(j *state.Job) bool { return IsCancelPending(j) || hasLeftQueue(j) })
}

// chooseBesideSync returns the job that is to run while root revokes nothing.
func chooseBesideSync(active []*state.Job) *state.Job {
	if !slices.ContainsFunc(active, (*state.Job).IsSyncDemotion) {
		return active[0]
	}
	ordered := slices.DeleteFunc(active, func(j *state.Job) bool { return !j.IsSyncDemotion() && !j.IsRootChange() })
	return passRenewals(ordered, (*state.Job).IsSyncDemotion)[0]
}

// passRenewals leaves out the renewals if the first of the other jobs revokes.
func passRenewals(queue []*state.Job, revokes func(*state.Job) bool) []*state.Job {
	if others := slices.DeleteFunc(slices.Clone(queue), isRenewal); len(others) > 0 && revokes(others[0]) {
		return others
	}
	return queue
}

// isRenewal reports whether a job only replaces keys or certificates. The short one that completes the
// removal of a node does not count.
func isRenewal(j *state.Job) bool {
	return !j.HasOp(func(op opcode.Request) bool { return op.ID != opcode.ClusterRenewCrypto || op.AfterRemoval })
}

// isReporting reports whether a job has revoked the access of a person, and only waits for
// nodes and hooks. The next revocation need not wait for that: the order of the changes stays.
func isReporting(j *state.Job) bool {
	return len(j.Ops) == 1 && j.HasCommitted() && ops.HasTrait(j, ops.OnlyReportsAfterCommit) && j.IsRootRevocation()
}

// MustYield reports whether a running job must be suspended. A dry run suspends only one that yields.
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

// watchTurn returns a context that ends with errSuspended when the job must yield. stop ends
// the goroutine behind it and waits for it.
func (r *Runner) watchTurn(ctx context.Context, id int64) (turn context.Context, stop func()) {
	turn, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if r.awaitYield(turn, id) == nil {
			cancel(errSuspended)
		}
	}()
	return turn, func() {
		cancel(context.Canceled)
		<-done
	}
}

// awaitYield waits until a running job must be suspended, or ctx ends.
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
			err = task.Pause(ctx, SuspendGrace)
		}
		if err != nil {
			return err
		}
	}
}

func isSuspended(turn context.Context) bool { return errors.Is(context.Cause(turn), errSuspended) }

// suspendJob records that a job waits. A commit of the job may still be under way. It precedes
// this one in the log, so the next job sees its result.
func (r *Runner) suspendJob(ctx context.Context, run *Run) error {
	j := run.Job
	r.log.Info("job suspended", zap.Int64("job", j.ID), zap.Strings("summary", j.Summary))
	first := "a revocation by root on the master"
	if next := NextJob(r.master.State()); next != nil && next.IsSyncDemotion() {
		first = "a demotion in Ganeti"
	}
	line := state.LogLine{Op: run.Index, Text: " - INFO: This job waits for " + first + ", and continues afterwards"}
	err := r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Status: state.JobWaiting, Log: []state.LogLine{line}})
	if err == nil && run.IsCanceling() { // it cannot become waiting, so the update was refused
		err = r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Log: []state.LogLine{line}})
	}
	return err
}

// markResumed records that a suspended job runs again. One that has committed nothing does so
// with its commit.
func (r *Runner) markResumed(ctx context.Context, j *state.Job) error {
	if j.Status != state.JobWaiting || !j.HasCommitted() {
		return nil
	}
	return r.updateActive(ctx, j, state.JobUpdate{ID: j.ID, Status: state.JobRunning})
}

// updateActive commits an update of a job, unless the job has ended or is being canceled.
func (r *Runner) updateActive(ctx context.Context, j *state.Job, u state.JobUpdate) error {
	_, err := r.master.Change(withPerson(ctx, j), state.KindJobUpdate, u, j.Actor, j.RequestID)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil || isTooLate(err):
		return nil
	}
	return fmt.Errorf("update job %d: %w", j.ID, err)
}

// isTooLate reports whether an update was refused because of the job's present status.
func isTooLate(err error) bool {
	c := cluster.CodeOf(err)
	return c == cluster.CodeConflict || c == cluster.CodeNotFound
}
