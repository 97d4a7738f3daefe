package jobs

import (
	"context"

	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
)

// The code in people*.go implements the operations that change people's access and the autolock of the
// master candidates. At the end of every job, it also records which revoked access may still work.

// peopleOperations lists the operations that this package implements, each bound to its plan function.
var peopleOperations = []engine.Operation{
	engine.Bind(ops.ClusterAdmin, changeAdmin).OnResume(resumeAdmin),
	engine.Bind(ops.ClusterAdminApply, applyTeam).OnResume(resumeTeam),
	engine.Bind(ops.ClusterLock, changeLock),
}

// peopleSteps lists the steps that run after a change to people or to autolock has been committed.
var peopleSteps = []engine.Step{
	makeAdminStep(stepClose, func(ctx context.Context, r *engine.Run, op *adminRequest, left *engine.Checkpoint) {
		left.Results = append(left.Results, closeAccess(ctx, r, op, op.former.Lost)...)
	}),
	makeAdminStep(stepAdvise, func(ctx context.Context, r *engine.Run, op *adminRequest, _ *engine.Checkpoint) {
		endHoldings(ctx, r, r.State())
		adviseAfterRemoval(r, op, len(op.former.Lost) > 0)
	}),
	makeAdminStep(stepOtherLines, func(ctx context.Context, r *engine.Run, op *adminRequest, _ *engine.Checkpoint) {
		warnOfOtherLines(ctx, r, op, r.State().Admin(op.Name))
	}),
	{Kind: stepTeam, Run: runTeamStep},
	{
		Kind: stepLock, Run: lockData,
		DryRun: "have the master candidates encrypt their data with new keys, and renew the keys of the cluster that were readable",
	},
	{Kind: stepRelock, Run: relockData, DryRun: "have the master candidates encrypt their data with new keys"},
}

// accessNote is the data that this package's steps read from the job's checkpoint.
type accessNote struct {
	// Person tells stepRelock whose recipient keys were revoked. It holds the names of people, or
	// state.SharedRecipient for the cluster's unlock key. It is empty if no such key was revoked.
	Person string `json:"person,omitempty"`

	Admin *formerAccess `json:"admin,omitempty"` // the person's previous access; set only by ops.ClusterAdmin
}

// makeAdminStep returns a step of ops.ClusterAdmin. The step decodes the request and the person's
// previous access, and passes both to the given function. If decoding fails, the step is skipped with a
// warning.
func makeAdminStep(kind roles.StepKind, do func(context.Context, *engine.Run, *adminRequest, *engine.Checkpoint)) engine.Step {
	return engine.Step{Kind: kind, Run: func(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
		req, err := ops.ClusterAdmin.Decode(r.Body())
		note, noteErr := engine.ReadNote[accessNote](left)
		if err != nil || noteErr != nil || note.Admin == nil {
			r.ReportError(ctx, "step-skipped", ops.ErrUnreadable)
			return nil
		}
		do(ctx, r, &adminRequest{req, note.Admin}, left)
		return nil
	}}
}

func resumeAdmin(r *engine.Run, left *engine.Checkpoint) error {
	note, err := engine.ReadNote[accessNote](left)
	r.AdjustPropagation = note.Admin.adjustExpiry
	return err
}
