package engine

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Plan checks a request against the state, and commits its change or says what it would do. It
// returns the result of the operation.
type Plan[R any] func(ctx context.Context, r *Run, req R) (json.RawMessage, error)

// Operation is a declaration of package ops, bound to its plan.
type Operation struct {
	ops.Info
	plan      func(ctx context.Context, r *Run) (json.RawMessage, error)
	hook      func(r *Run, n *state.Node) (op hooks.Op, ok bool)
	onResume  func(r *Run, left *Checkpoint) error
	afterward func(ctx context.Context, r *Run)
}

// Bind joins a declaration and its plan, which gets only requests that the declaration allows.
func Bind[R any](job *ops.Job[R], plan Plan[R]) Operation {
	return Operation{
		Info: job.Info,
		plan: func(ctx context.Context, r *Run) (json.RawMessage, error) {
			req, err := job.Decode(r.Body())
			if err == nil {
				err = job.CheckOrigin(req, r.Options)
			}
			if err != nil {
				return nil, err
			}
			return plan(ctx, r, req)
		},
		hook: func(r *Run, n *state.Node) (op hooks.Op, ok bool) {
			req, err := job.Decode(r.Body())
			if err != nil || job.Hook == nil {
				return op, false
			}
			return job.Hook(r.State(), req, n), true
		},
	}
}

// OnResume adds a function that restores what the plan had set in the Run, when a master resumes
// the operation after its commit.
func (o Operation) OnResume(restore func(r *Run, left *Checkpoint) error) Operation {
	o.onResume = restore
	return o
}

// Afterward adds a function that runs last, also if the operation has failed or was resumed.
func (o Operation) Afterward(do func(ctx context.Context, r *Run)) Operation {
	o.afterward = do
	return o
}

// Step is work that follows a commit. Jobs store its kind, so the kind must never change. If a
// master dies, the next one runs all steps of the operation again.
type Step struct {
	Kind roles.StepKind
	// Run returns an error to fail the job. The other steps run all the same.
	Run func(ctx context.Context, r *Run, left *Checkpoint) error
	// DryRun is what the dry run of a change of the cluster says it would do; "": nothing.
	DryRun string
}

// Table is all that the engine knows of operations. No member may be nil.
type Table struct {
	Operations []Operation
	Steps      []Step

	// CheckOptions refuses options that do not fit the state, before any plan.
	CheckOptions func(r *Run) error
	// WarnOfCommand logs the side effects of a command, before its commit and in a dry run.
	WarnOfCommand func(r *Run, command func() (kind string, body any))

	// These run in their order before a job ends, so that no operation can forget them.

	// Settle waits until the services follow what the job has changed.
	Settle func(ctx context.Context, r *Run, failed error)
	// NeedsOnlyMap reports whether the job is complete on a node that has confirmed its map, however late.
	NeedsOnlyMap func(r *Run, n *state.Node) bool
	// Survey asks the nodes after a loss of role. It reports nothing, and may be stopped and run again.
	Survey func(ctx context.Context, r *Run)
	// RecordAccess reports what remains of the access that the job has taken away.
	RecordAccess func(ctx context.Context, r *Run) error
}

func (t *Table) findOperation(id string) (op Operation, ok bool) {
	i := slices.IndexFunc(t.Operations, func(o Operation) bool { return o.ID == id })
	if i < 0 {
		return op, false
	}
	return t.Operations[i], true
}

func (t *Table) findStep(kind roles.StepKind) (step Step, ok bool) {
	if kind == stepHooks {
		return Step{Kind: kind, Run: runHooksStep}, true
	}
	i := slices.IndexFunc(t.Steps, func(s Step) bool { return s.Kind == kind })
	if i < 0 {
		return step, false
	}
	return t.Steps[i], true
}
