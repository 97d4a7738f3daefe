package engine

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/masterd/hooks"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Plan is the function that implements an operation. It checks req against the state and commits the
// change or, in a dry run, logs what it would do. It returns the result of the operation.
type Plan[R any] func(ctx context.Context, r *Run, req R) (json.RawMessage, error)

// Operation combines an operation's declaration from package ops with the Plan that implements it.
type Operation struct {
	ops.Info
	plan      func(ctx context.Context, r *Run) (json.RawMessage, error)
	hook      func(r *Run, n *state.Node) (op hooks.Op, ok bool)
	onResume  func(r *Run, left *Checkpoint) error
	afterward func(ctx context.Context, r *Run)
}

// Bind combines an operation's declaration and its Plan function into an Operation. Before the function
// is called, the request is decoded and checked with Job.CheckOrigin. If either fails, the operation
// fails without calling the function.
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

// OnResume returns a copy of o that calls the given callback when the operation is resumed after its
// commit. The operation's Plan function is skipped in that case. So the callback must restore any
// fields of the Run that the Plan function sets.
func (o Operation) OnResume(restore func(r *Run, left *Checkpoint) error) Operation {
	o.onResume = restore
	return o
}

// Afterward returns a copy of o that calls the given function at the end of the operation, even if the
// operation has failed or was resumed.
func (o Operation) Afterward(do func(ctx context.Context, r *Run)) Operation {
	o.afterward = do
	return o
}

// Step is a unit of work that runs after an operation's commit. Kind is stored in jobs, so its value
// must never change. If the master dies, the next master runs all steps of the operation again.
type Step struct {
	Kind roles.StepKind
	// Run carries out the step. An error fails the job, but the remaining steps still run.
	Run func(ctx context.Context, r *Run, left *Checkpoint) error
	// DryRun describes the step in the dry run of a cluster-wide change, after the words "Dry run:
	// would". If it is empty, nothing is logged.
	DryRun string
}

// Table supplies the engine with the operations, their steps, and the callbacks that apply to all jobs.
// No field may be nil.
type Table struct {
	Operations []Operation
	Steps      []Step

	// CheckOptions returns an error if an operation's options are not allowed in the current state. It
	// is called before each operation is planned.
	CheckOptions func(r *Run) error

	// WarnOfCommand logs warnings about the side effects of a raft command. It is called before the
	// commit, and in a dry run.
	WarnOfCommand func(r *Run, command func() (kind string, body any))

	// The engine itself calls the following functions, in this order, before a job ends, so that no
	// operation can forget them.

	// AwaitServices waits until the services on the nodes have applied the job's changes. The parameter
	// failed is the error of the job's operations, or nil.
	AwaitServices func(ctx context.Context, r *Run, failed error)

	// NeedsOnlyMap reports whether the job is complete on node n as soon as n confirms the map, however
	// late that happens.
	NeedsOnlyMap func(r *Run, n *state.Node) bool

	// Scan asks the nodes what is left of the access of a node whose role the job has revoked. It
	// adds no findings to the job, and may be canceled and run again.
	Scan func(ctx context.Context, r *Run)

	// RecordAccess records in the job what remains of the access that the job has revoked.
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
