package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// StepCommitted is the value of Job.Step after an operation has committed its change. Job.Data then
// holds a Checkpoint.
const StepCommitted = "committed"

// Checkpoint records the steps that remain after an operation's commit, so that another master can
// resume them. It is stored as one JSON object, into which the fields of the structs passed to AddNote
// are merged.
type Checkpoint struct {
	Op      int          `json:"op"`
	Node    state.Node   `json:"node,omitzero"` // target node before the commit; zero for a cluster-wide operation
	Steps   []roles.Step `json:"steps"`
	Results [][2]string  `json:"results"`

	notes  []any
	stored json.RawMessage
	failed error // joined errors of the steps that have run so far
}

// NewCheckpoint returns a checkpoint for the running operation, with the given steps and no results.
func (r *Run) NewCheckpoint(steps ...roles.StepKind) *Checkpoint {
	left := &Checkpoint{Op: r.Index, Results: [][2]string{}}
	for _, kind := range steps {
		left.AddStep(kind)
	}
	return left
}

// AddStep appends a step.
func (c *Checkpoint) AddStep(kind roles.StepKind) { c.Steps = append(c.Steps, roles.Step{Kind: kind}) }

// AddNote stores a struct with data that the steps need in the checkpoint. Readers of the state can see
// the struct, so it must not contain a secret. Its JSON field names must differ from those of the other
// added structs.
func (c *Checkpoint) AddNote(note any) { c.notes = append(c.notes, note) }

// ReadNote returns the struct of type T that AddNote stored in c, or the zero value if none was added.
// It decodes the stored JSON, so a step sees the same data on every master.
func ReadNote[T any](c *Checkpoint) (note T, err error) {
	if json.Unmarshal(c.stored, &note) != nil {
		return note, ops.ErrUnreadable
	}
	return note, nil
}

// IsCanceled reports whether an earlier step has ended with ErrCanceled.
func (c *Checkpoint) IsCanceled() bool { return errors.Is(c.failed, ErrCanceled) }

// encode marshals the checkpoint and its notes into one JSON object in c.stored. It does nothing if
// c.stored is already set.
func (c *Checkpoint) encode() error {
	if c.stored != nil {
		return nil
	}

	c.Node = stripNode(c.Node)
	var members [][]byte
	for _, part := range append([]any{c}, c.notes...) {
		object, err := json.Marshal(part)
		if err != nil {
			return err
		}
		if inner := object[1 : len(object)-1]; len(inner) > 0 {
			members = append(members, inner)
		}
	}

	c.stored = fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(",")))
	return nil
}

// loadCheckpoint returns the checkpoint that an earlier run of the job committed for the current
// operation, or nil if there is none.
func (r *Run) loadCheckpoint() *Checkpoint { return decodeCheckpoint(r.Job, r.Index) }

func decodeCheckpoint(j *state.Job, op int) *Checkpoint {
	left := Checkpoint{stored: j.Data}
	if j.Step != StepCommitted || json.Unmarshal(j.Data, &left) != nil || left.Op != op {
		return nil
	}
	return &left
}

// resumeOperation continues an operation that was interrupted after its commit, because the master
// changed or the job was suspended. It publishes the map again and runs the steps of the given
// checkpoint.
func (r *Run) resumeOperation(ctx context.Context, op Operation, left *Checkpoint) (json.RawMessage, error) {
	if op.onResume != nil {
		if err := op.onResume(r, left); err != nil {
			return nil, err
		}
	}
	propagation, err := r.Master.Republish(ctx)
	if err != nil {
		return nil, err
	}
	r.ReportPropagation(propagation)
	return r.RunSteps(ctx, left)
}

// RunSteps runs the steps of the given checkpoint, after the map has been published, and returns the
// operation's result. If a step fails, the remaining steps still run and the change stays in force.
// Unknown steps, which a later release may have stored, are skipped.
func (r *Run) RunSteps(ctx context.Context, left *Checkpoint) (json.RawMessage, error) {
	if err := left.encode(); err != nil {
		return nil, err
	}

	for _, s := range left.Steps {
		if step, ok := r.table.findStep(s.Kind); ok {
			left.failed = errors.Join(left.failed, step.Run(ctx, r, left))
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}

	if left.failed != nil {
		return nil, left.failed
	}
	return json.Marshal(left.Results)
}
