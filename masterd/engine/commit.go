package engine

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// Command builds the raft command of an operation. The body must carry u, so that the change and the
// job's progress are committed together; u is nil in a dry run. A Command may be called more than once.
type Command func(u *state.JobUpdate) (kind string, body any)

// UpdateOnly is a Command that commits only the job update u. It is for operations that change the
// state in their later steps, or not at all.
func UpdateOnly(u *state.JobUpdate) (kind string, body any) { return state.KindJobUpdate, *u }

// Change commits a raft command on behalf of the job's submitter, and publishes the resulting map.
func (r *Run) Change(ctx context.Context, kind string, body any) (Propagation, error) {
	return r.Master.Change(ctx, kind, body, r.Job.Actor, r.Job.RequestID)
}

// Commit commits the given command and checkpoint in one raft entry, runs the checkpoint's steps, and
// returns the result of the operation. The change may be committed even if Commit returns an error,
// because publishing the map or running a step can fail afterwards.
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
	// Build the command after the warnings are logged, so that its job update includes them.
	kind, body := build()
	if _, err := r.commitAndReport(ctx, kind, body); err != nil {
		r.markIfOutdated(err)
		return nil, err
	}

	return r.RunSteps(ctx, left)
}

// CommitPhase commits a further command from within a step. The given function builds the command's
// body. It receives the pending job update, with the log lines collected so far, to include in the
// body.
func (r *Run) CommitPhase(ctx context.Context, kind string, body func(*state.JobUpdate) any) (Propagation, error) {
	return r.commitAndReport(ctx, kind, body(new(r.BuildUpdate())))
}

// commitAndReport commits a command that carries the job's pending update, and then clears that update.
// If the command produced a new map, it records in the next update which nodes the map has reached.
func (r *Run) commitAndReport(ctx context.Context, kind string, body any) (Propagation, error) {
	propagation, err := r.Change(ctx, kind, body)
	if err != nil {
		return propagation, err
	}
	r.ClearUpdate()
	r.repeated = nil
	if propagation.All > 0 { // All is 0 if the command produced no new map
		r.ReportPropagation(propagation)
	}
	return propagation, nil
}

// BuildFinalUpdate returns a job update that marks the current operation as successful with the given
// result. An operation that has no work left after its single commit includes this update in that
// commit, so that the next master does not repeat the operation.
func (r *Run) BuildFinalUpdate(result json.RawMessage) *state.JobUpdate {
	u := r.BuildUpdate()
	u.Status = state.JobRunning
	u.OpStatus, u.OpResult = slices.Clone(u.OpStatus), slices.Clone(u.OpResult)
	u.OpStatus[r.Index], u.OpResult[r.Index] = state.JobSuccess, result
	return &u
}

// CommitCluster is like Commit, but for a cluster-wide change that has no target node. It also runs the
// pre and post hooks. In a dry run it only checks the change.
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

// DryRunCluster checks that the state would accept a cluster-wide command, and logs what the steps of
// the given checkpoint would do. It returns the checkpoint's results.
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

// LogUnchanged logs the closing line of a dry run, which states that nothing was changed.
func (r *Run) LogUnchanged() { r.Log(" - INFO: Dry run: nothing was changed.") }

// WarnOfCommand logs warnings about the side effects of a raft command. Commit and CheckCommand call
// it.
func (r *Run) WarnOfCommand(command func() (kind string, body any)) {
	r.table.WarnOfCommand(r, command)
}

// CheckCommand checks a command for a dry run, without committing it. It logs warnings about side
// effects, and returns the error with which the state would refuse the command, or nil.
func (r *Run) CheckCommand(kind string, body any) error {
	r.WarnOfCommand(func() (string, any) { return kind, body })
	_, err := state.Propose(r.State(), kind, body, state.Meta{Time: r.Now()})
	r.markIfOutdated(err)
	return err
}

// SimulateCommand returns the state that a command would produce, without committing it. If the command
// would be refused, it returns the current state.
func (r *Run) SimulateCommand(kind string, body any) *state.State {
	s := r.State()
	if c, err := state.Propose(s, kind, body, state.Meta{Time: r.Now()}); err == nil {
		s, _ = s.Apply(c, 0, s.Head().Term)
	}
	return s
}
