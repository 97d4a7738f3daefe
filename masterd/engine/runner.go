package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Runner runs jobs.
type Runner struct {
	master Master
	table  *Table
	log    *zap.Logger

	mu sync.Mutex
	// backgroundRuns holds the runs that have left the queue during this term to finish in the background, by job
	// ID. finishScan removes each entry when it takes over the job.
	backgroundRuns map[int64]*Run
}

// New makes a runner.
func New(m Master, t *Table, log *zap.Logger) *Runner {
	return &Runner{master: m, table: t, log: log, backgroundRuns: map[int64]*Run{}}
}

// Run runs jobs until ctx is canceled, which happens when this node loses leadership. It returns
// earlier only if this master cannot continue, for example because it could not record how a job ended.
func (r *Runner) Run(ctx context.Context) error {
	tasks := task.New(ctx)
	tasks.Go("run jobs", r.runQueue)
	tasks.Go("finish surveys", r.finishScans)
	tasks.Go("cancel jobs", r.finishCancellations)
	if err := tasks.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (r *Runner) runQueue(ctx context.Context) error {
	for {
		changed := r.master.Watch()
		if j := NextJob(r.master.State()); j != nil {
			if err := r.RunJob(ctx, j); err != nil {
				return err
			}
			continue
		}
		if err := AwaitChannel(ctx, changed); err != nil {
			return err
		}
	}
}

// watchState returns a context that is canceled, with the given cause, as soon as the cluster state
// satisfies the given predicate. The returned function stops the watching goroutine and waits for it to
// exit.
func (r *Runner) watchState(ctx context.Context, cause error, holds func(*state.State) bool) (watched context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			changed := r.master.Watch()
			if holds(r.master.State()) {
				cancel(cause)
			}
			if AwaitChannel(watched, changed) != nil {
				return
			}
		}
	}()

	return watched, func() {
		cancel(context.Canceled)
		<-done
	}
}

// withSubmitter returns a context that makes the audit log attribute commits to the person who submitted
// j, and give that person's reason.
func withSubmitter(ctx context.Context, j *state.Job) context.Context {
	return audit.WithCaller(ctx, audit.Caller{Person: j.Person, Reason: j.Reason})
}

// RunJob runs a job until it ends or is suspended, or until this master's term ends.
func (r *Runner) RunJob(ctx context.Context, j *state.Job) error {
	ctx = withSubmitter(rpc.WithRequestID(ctx, j.RequestID), j)
	if err := r.markResumed(ctx, j); err != nil {
		return err
	}

	finishLock, unlock := r.watchSuspension(ctx, j.ID)
	defer unlock()
	run := &Run{Master: r.master, table: r.table, Job: j, Update: state.JobUpdate{ID: j.ID}, Began: findStartState(r.master.State(), j)}
	wanted, stop := r.watchState(finishLock, ErrCanceled, func(s *state.State) bool { return isOver(s, j.ID) })
	// Turn a panic into a failure of the job. Otherwise every new master would resume the job and
	// crash, too.
	err := task.Contain(func() error { return run.runOperations(wanted) })
	stop()

	if ctx.Err() != nil {
		return context.Cause(ctx) // the next master resumes the job
	}
	if isSuspended(finishLock) {
		return r.suspendJob(ctx, run)
	}
	if isLeadershipLost(err) {
		return fmt.Errorf("run job %d: %w", j.ID, err)
	}
	if isOver(r.master.State(), j.ID) {
		r.log.Info("job canceled", zap.Int64("job", j.ID), zap.Strings("summary", j.Summary))
		return nil
	}

	if err != nil && run.IsCanceling() && !run.HasCommitted() {
		err = ErrCanceled
	}
	return r.finishJob(ctx, finishLock, run, err)
}

// finishJob runs after a job's operations: it waits for services and slow nodes, checks what access
// remains, and records the outcome. It may instead suspend the job or move the job to the background.
// err is the error of the operations, or nil. The second context is canceled when the job must be
// suspended.
func (r *Runner) finishJob(ctx, finishLock context.Context, run *Run, err error) error {
	err = errors.Join(err, task.Contain(func() error {
		r.table.AwaitServices(finishLock, run, err)
		return nil
	}))
	if isSuspended(finishLock) {
		return r.suspendJob(ctx, run)
	}

	if err == nil && !r.awaitInQueue(ctx, run) && ctx.Err() == nil {
		return r.leaveQueue(ctx, run)
	}

	complete, scanErr := r.scanInQueue(ctx, run)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err = errors.Join(err, scanErr); err == nil && !complete {
		// The scan of remaining access was interrupted, so finish it in the background. A failed job
		// ends right away instead, and reports what it has not checked.
		return r.leaveQueue(ctx, run)
	}

	err = errors.Join(err, r.recordAccess(finishLock, run))
	if isSuspended(finishLock) {
		return r.suspendJob(ctx, run)
	}

	return r.endJob(ctx, run, err)
}

func (r *Runner) recordAccess(ctx context.Context, run *Run) error {
	return task.Contain(func() error { return r.table.RecordAccess(ctx, run) })
}

// endJob records how a job has ended.
func (r *Runner) endJob(ctx context.Context, run *Run, err error) error {
	r.log.Info("job ended", zap.Int64("job", run.Job.ID), zap.Strings("summary", run.Job.Summary), zap.Error(err))
	if err := run.recordEnd(ctx, err); ctx.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}

// isLeadershipLost reports whether err means that this node has lost leadership. Errors returned by
// another node are ignored, because that node may have missed a change of master. If that node is
// right, the next commit will fail anyway.
func isLeadershipLost(err error) bool {
	c := cluster.CodeOf(err)
	return (c == cluster.CodeNotMaster || c == cluster.CodeNoQuorum) && !isFromNode(err)
}
