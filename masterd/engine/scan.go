package engine

import (
	"context"
	"errors"
	"slices"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A job that revokes a node's role ends with a scan: it asks the other nodes what is left of that
// node's access. The scan changes nothing, so no revocation has to wait for it, regardless of who
// submitted the revocation. If a revocation is waiting, the job stores its results, leaves the queue,
// and completes the scan in the background. The state records that the job has left the queue, so a
// new master does not repeat the job's steps after later jobs have run.

// stepScan is the value of Job.Step for a job that has left the queue to finish in the background.
// The job's operations are done. The job may still have to wait for slow nodes, and to ask the nodes
// which revoked access still works.
const stepScan = "survey"

// errRevocationWaits is the cause with which a job's scan of the nodes is canceled when it holds up a
// queued revocation.
var errRevocationWaits = errors.New("a revocation waits")

func hasLeftQueue(j *state.Job) bool { return j.Step == stepScan }

func revokesRole(op opcode.Request) bool { return op.TakesRole() && !op.DryRun }

// isRevocationWaiting reports whether any job in the queue revokes access. It ignores dry runs and the
// job with the given ID.
func isRevocationWaiting(s *state.State, running int64) bool {
	revokes := func(op opcode.Request) bool { return op.IsRevocation() && !op.DryRun }
	return slices.ContainsFunc(listQueue(s), func(j *state.Job) bool { return j.ID != running && j.HasOp(revokes) })
}

// IsRevocationWaiting reports whether a job that revokes access is waiting in the queue behind this
// job.
func (r *Run) IsRevocationWaiting() bool { return isRevocationWaiting(r.State(), r.Job.ID) }

// scanInQueue asks the nodes what access remains, if the job revokes a node's role. The job keeps its
// place in the queue meanwhile, so scanInQueue stops and returns false as soon as a revocation is
// waiting.
func (r *Runner) scanInQueue(ctx context.Context, run *Run) (complete bool, err error) {
	if !run.Job.HasOp(revokesRole) {
		return true, nil
	}
	run.Scanned = run.Now()
	if isRevocationWaiting(r.master.State(), run.Job.ID) {
		return false, nil
	}
	ctx, stop := r.watchState(ctx, errRevocationWaits, func(s *state.State) bool { return isRevocationWaiting(s, run.Job.ID) })
	defer stop()
	err = r.runScan(ctx, run)
	return ctx.Err() == nil, err
}

func (r *Runner) runScan(ctx context.Context, run *Run) error {
	return task.Contain(func() error {
		r.table.Scan(ctx, run)
		return nil
	})
}

// leaveQueue stores the results of a job whose operations have succeeded, and hands the job over to
// finishScans, which completes it in the background. The job's steps will not run again, so their
// findings become final.
func (r *Runner) leaveQueue(ctx context.Context, run *Run) error {
	r.log.Info("job continues beside the queue", zap.Int64("job", run.Job.ID), zap.Strings("summary", run.Job.Summary))

	run.addOpenResults()
	for i := range run.reports {
		run.reports[i].afterCommit = false
	}

	run.Update.Step = new(stepScan)
	// Keep the status "canceling" if a cancellation arrived too late, after the commit.
	if !run.IsCanceling() || !run.HasCommitted() {
		run.Update.Status = state.JobRunning
	}

	r.mu.Lock()
	r.backgroundRuns[run.Job.ID] = run
	r.mu.Unlock()

	return r.updateActive(ctx, run.Job, run.BuildUpdate())
}

// finishScans completes the jobs that have left the queue, until ctx is done. The jobs wait for slow
// nodes concurrently, but only one at a time scans the nodes for remaining access.
func (r *Runner) finishScans(ctx context.Context) error {
	var all task.Fanout
	defer all.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	finishLock := make(chan struct{}, 1)
	begun := map[int64]bool{}
	for {
		changed := r.master.Watch()
		active := map[int64]bool{}
		for j := range r.master.State().ActiveJobs() {
			active[j.ID] = hasLeftQueue(j)
			if active[j.ID] && !begun[j.ID] {
				all.Go(func() {
					if err := task.Contain(func() error { return r.finishScan(ctx, j, finishLock) }); err != nil {
						fail(err)
					}
				})
			}
		}

		begun = active
		if AwaitChannel(ctx, changed) != nil {
			return context.Cause(ctx)
		}
	}
}

func (r *Runner) finishScan(ctx context.Context, j *state.Job, finishLock chan struct{}) error {
	ctx = withSubmitter(rpc.WithRequestID(ctx, j.RequestID), j)
	run := &Run{Master: r.master, table: r.table, Job: j, Update: state.JobUpdate{ID: j.ID}}
	run.restoreResults()
	run.Index = len(j.Ops) - 1
	for i := range run.reports {
		run.reports[i].op = noOperation // leaveQueue has already added these findings to the results
	}

	r.mu.Lock()
	if earlier := r.backgroundRuns[j.ID]; earlier != nil {
		run.LastPropagation = earlier.LastPropagation
		run.hasSkippedWork = earlier.hasSkippedWork
		run.finished = earlier.finished
	}
	delete(r.backgroundRuns, j.ID)
	r.mu.Unlock()

	run.awaitSlowNodes(ctx)
	finishLock <- struct{}{}
	defer func() { <-finishLock }()

	run.Scanned = run.Now()
	err := r.runScan(ctx, run)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return r.endJob(ctx, run, errors.Join(err, r.recordAccess(ctx, run)))
}
