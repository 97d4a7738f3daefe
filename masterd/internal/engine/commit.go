package engine

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/state"
)

// Command builds the raft command of an operation. The body must carry u, so that the change and the
// job's progress are committed together; u is nil in a dry run. A Command may be called more than once.
type Command func(u *state.JobUpdate) (kind string, body any)

// UpdateOnly is the Command of an operation that changes the state in its steps, or not at all.
func UpdateOnly(u *state.JobUpdate) (kind string, body any) { return state.KindJobUpdate, *u }

// Change commits a command for the actor of the job, and publishes the map that it yields.
func (r *Run) Change(ctx context.Context, kind string, body any) (Spread, error) {
	return r.Master.Change(ctx, kind, body, r.Job.Actor, r.Job.RequestID)
}

// Commit commits one command together with the steps that are left, runs these, and returns the result
// of the operation. An error does not mean that nothing has changed: the publication or a step may
// have failed after the commit.
func (r *Run) Commit(ctx context.Context, left *Checkpoint, command Command) (json.RawMessage, error) {
	if err := left.encode(); err != nil {
		return nil, err
	}
	build := func() (string, any) {
		u := r.BuildUpdate()
		u.Status = state.JobRunning
		u.Step = new(StepCommitted)
		u.Data = left.stored
		return command(&u)
	}
	r.WarnOfCommand(build)
	kind, body := build() // after the warnings, so that the update includes them
	if _, err := r.commitAndReport(ctx, kind, body); err != nil {
		r.noteRefusal(err)
		return nil, err
	}
	return r.RunSteps(ctx, left)
}

// CommitPhase commits the change of one phase of a step, with the log lines collected so far.
func (r *Run) CommitPhase(ctx context.Context, kind string, body func(*state.JobUpdate) any) (Spread, error) {
	return r.commitAndReport(ctx, kind, body(new(r.BuildUpdate())))
}

// commitAndReport commits a command that carries the pending update of the job. It begins the next
// update with the nodes that the change has reached.
func (r *Run) commitAndReport(ctx context.Context, kind string, body any) (Spread, error) {
	spread, err := r.Change(ctx, kind, body)
	if err != nil {
		return spread, err
	}
	r.ClearUpdate()
	r.repeated = nil
	if spread.All > 0 { // else there is no new map
		r.ReportSpread(spread)
	}
	return spread, nil
}

// BuildFinalUpdate returns the update for an operation that has nothing left to do after its one
// commit. It goes into that commit, so that the next master does not repeat the
// operation.
func (r *Run) BuildFinalUpdate(result json.RawMessage) *state.JobUpdate {
	u := r.BuildUpdate()
	u.Status = state.JobRunning
	u.OpStatus, u.OpResult = slices.Clone(u.OpStatus), slices.Clone(u.OpResult)
	u.OpStatus[r.Index], u.OpResult[r.Index] = state.JobSuccess, result
	return &u
}

// CommitCluster is Commit for a change that concerns no single node. It also runs the hooks, and in a
// dry run only checks the change.
func (r *Run) CommitCluster(
	ctx context.Context, kind string, left *Checkpoint, body func(*state.JobUpdate) any,
) (json.RawMessage, error) {
	if r.DryRun {
		return r.DryRunCluster(kind, left, body(nil))
	}
	if err := r.PrepareCommit(ctx, nil, false); err != nil {
		return nil, err
	}
	left.Steps = append(left.Steps, MakePostStep(cluster.NodeID{}))
	result, err := r.Commit(ctx, left, func(u *state.JobUpdate) (string, any) { return kind, body(u) })
	if err != nil {
		return nil, ops.AsPrereq(err)
	}
	return result, nil
}

// DryRunCluster checks a change of the whole cluster, and says what it would do.
func (r *Run) DryRunCluster(kind string, left *Checkpoint, body any) (json.RawMessage, error) {
	if err := r.CheckCommand(kind, body); err != nil {
		return nil, ops.AsPrereq(err)
	}
	for _, s := range left.Steps {
		if step, _ := r.table.findStep(s.Kind); step.DryRun != "" {
			r.LogDryRun(step.DryRun)
		}
	}
	r.LogUnchanged()
	return json.Marshal(left.Results)
}

// LogUnchanged ends the plan of a dry run.
func (r *Run) LogUnchanged() { r.Log(" - INFO: Dry run: nothing was changed.") }

// WarnOfCommand logs the side effects of a command. Commit and CheckCommand call it.
func (r *Run) WarnOfCommand(command func() (kind string, body any)) {
	r.table.WarnOfCommand(r, command)
}

// CheckCommand returns the error with which the state would refuse a command, for a dry run.
func (r *Run) CheckCommand(kind string, body any) error {
	r.WarnOfCommand(func() (string, any) { return kind, body })
	_, err := state.Propose(r.State(), kind, body, state.Meta{Time: r.Now()})
	r.noteRefusal(err)
	return err
}

// SimulateCommand returns the state after a command, or the present one if it is refused.
func (r *Run) SimulateCommand(kind string, body any) *state.State {
	s := r.State()
	if c, err := state.Propose(s, kind, body, state.Meta{Time: r.Now()}); err == nil {
		s, _ = s.Apply(c, 0, s.Head().Term)
	}
	return s
}
