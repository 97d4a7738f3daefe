// Package accessops has the plans and steps of the operations about people and the locks of the
// candidates. It also records, for every job, the access that remains.
package accessops

import (
	"context"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
)

// Operations binds the declarations to their plans.
var Operations = []engine.Operation{
	engine.Bind(ops.ClusterAdmin, changeAdmin).OnResume(resumeAdmin),
	engine.Bind(ops.ClusterAdminApply, applyTeam).OnResume(resumeTeam),
	engine.Bind(ops.ClusterLock, changeLock),
}

// Steps lists the steps that follow a change of a person or of the locks.
var Steps = []engine.Step{
	makeAdminStep(stepClose, func(ctx context.Context, r *engine.Run, op *adminRequest, left *engine.Checkpoint) {
		left.Results = append(left.Results, closeAccess(ctx, r, op, op.former.Lost)...)
	}),
	makeAdminStep(stepAdvise, func(_ context.Context, r *engine.Run, op *adminRequest, _ *engine.Checkpoint) {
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

// accessNote is what these steps need to know.
type accessNote struct {
	Person string        `json:"person,omitempty"` // who lost access to the locks, for stepRelock; "": nobody
	Admin  *formerAccess `json:"admin,omitempty"`  // of ops.ClusterAdmin
}

// makeAdminStep returns a step that follows the change of a person.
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
	r.AdjustSpread = note.Admin.adjustExpiry
	return err
}
