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

// A job that takes a node's role ends with a survey of the other nodes, which changes nothing. So
// no revocation waits for it, whoever has submitted that: the job stores what it has done, leaves
// the queue, and completes its survey beside the jobs that follow. That the job has left the queue
// is in the state, so the next master does not repeat its steps after those jobs.

// stepSurvey is the step of a job that has left the queue. A master of an earlier release ends
// such a job without a survey.
const stepSurvey = "survey"

// errRevocationWaits is why a survey stops that runs in the queue.
var errRevocationWaits = errors.New("a revocation waits")

func hasLeftQueue(j *state.Job) bool { return j.Step == stepSurvey }

func takesRole(op opcode.Request) bool { return op.TakesRole() && !op.DryRun }

// isRevocationWaiting reports whether another job in the queue takes access away.
func isRevocationWaiting(s *state.State, running int64) bool {
	revokes := func(op opcode.Request) bool { return op.IsRevocation() && !op.DryRun }
	return slices.ContainsFunc(listQueue(s), func(j *state.Job) bool { return j.ID != running && j.HasOp(revokes) })
}

// IsRevocationWaiting reports whether this job delays another one that takes access away.
func (r *Run) IsRevocationWaiting() bool { return isRevocationWaiting(r.State(), r.Job.ID) }

// surveyInQueue runs the survey of a job, if it has one. It stops and returns false as soon as a
// revocation waits.
func (r *Runner) surveyInQueue(ctx context.Context, run *Run) (complete bool, err error) {
	if !run.Job.HasOp(takesRole) {
		return true, nil
	}
	run.Surveyed = run.Now()
	if isRevocationWaiting(r.master.State(), run.Job.ID) {
		return false, nil
	}
	ctx, stop := r.watchState(ctx, errRevocationWaits, func(s *state.State) bool { return isRevocationWaiting(s, run.Job.ID) })
	defer stop()
	err = r.runSurvey(ctx, run)
	return ctx.Err() == nil, err
}

func (r *Runner) runSurvey(ctx context.Context, run *Run) error {
	return task.Contain(func() error {
		r.table.Survey(ctx, run)
		return nil
	})
}

// leaveQueue stores the results of a job whose operations have succeeded. No step runs again, so
// what they have left open is final.
func (r *Runner) leaveQueue(ctx context.Context, run *Run) error {
	r.log.Info("job continues beside the queue", zap.Int64("job", run.Job.ID), zap.Strings("summary", run.Job.Summary))
	run.addOpenResults()
	for i := range run.reports {
		run.reports[i].ofStep = false
	}
	run.Update.Step = new(stepSurvey)
	if !run.IsCanceling() || !run.HasCommitted() { // a cancellation may have come too late
		run.Update.Status = state.JobRunning
	}
	r.mu.Lock()
	r.left[run.Job.ID] = run
	r.mu.Unlock()
	return r.updateActive(ctx, run.Job, run.BuildUpdate())
}

// finishSurveys ends the jobs that have left the queue, until ctx ends. They wait for slow nodes at the same
// time, and take turns for their surveys.
func (r *Runner) finishSurveys(ctx context.Context) error {
	var all task.Fanout
	defer all.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	turn := make(chan struct{}, 1)
	begun := map[int64]bool{}
	for {
		changed := r.master.Watch()
		active := map[int64]bool{}
		for j := range r.master.State().ActiveJobs() {
			active[j.ID] = hasLeftQueue(j)
			if active[j.ID] && !begun[j.ID] {
				all.Go(func() {
					if err := task.Contain(func() error { return r.finishSurvey(ctx, j, turn) }); err != nil {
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

func (r *Runner) finishSurvey(ctx context.Context, j *state.Job, turn chan struct{}) error {
	ctx = withPerson(rpc.WithRequestID(ctx, j.RequestID), j)
	run := &Run{Master: r.master, table: r.table, Job: j, Update: state.JobUpdate{ID: j.ID}}
	run.restoreResults()
	run.Index = len(j.Ops) - 1
	for i := range run.reports {
		run.reports[i].op = noOperation // leaveQueue has added them to the results
	}

	r.mu.Lock()
	if earlier := r.left[j.ID]; earlier != nil {
		run.LastSpread = earlier.LastSpread
		run.hasSkippedWork = earlier.hasSkippedWork
		run.finished = earlier.finished
	}
	delete(r.left, j.ID)
	r.mu.Unlock()

	run.awaitSlowNodes(ctx)
	turn <- struct{}{}
	defer func() { <-turn }()

	run.Surveyed = run.Now()
	err := r.runSurvey(ctx, run)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return r.endJob(ctx, run, errors.Join(err, r.recordAccess(ctx, run)))
}
