package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// StepCommitted is the step of a job whose data is a Checkpoint.
const StepCommitted = "committed"

// Checkpoint is what a commit records about the steps that are left. It is stored as one JSON
// object, which also has the members of its notes.
type Checkpoint struct {
	Op      int          `json:"op"`
	Node    state.Node   `json:"node,omitzero"` // as it was before the commit; zero: the operation is about the cluster
	Steps   []roles.Step `json:"steps"`
	Results [][2]string  `json:"results"`

	notes  []any
	stored json.RawMessage
	failed error // of the steps that have run
}

// NewCheckpoint returns a checkpoint of the running operation with these steps and no results.
func (r *Run) NewCheckpoint(steps ...roles.StepKind) *Checkpoint {
	left := &Checkpoint{Op: r.Index, Results: [][2]string{}}
	for _, kind := range steps {
		left.AddStep(kind)
	}
	return left
}

// AddStep appends a step.
func (c *Checkpoint) AddStep(kind roles.StepKind) { c.Steps = append(c.Steps, roles.Step{Kind: kind}) }

// AddNote adds a struct with what steps need to know. The state shows it, so it must not contain
// a secret. The names of its members must differ from those of all other notes.
func (c *Checkpoint) AddNote(note any) { c.notes = append(c.notes, note) }

// ReadNote returns a note from the stored form, so a step sees the same on every master. Its
// members are zero if the note was not added.
func ReadNote[T any](c *Checkpoint) (note T, err error) {
	if json.Unmarshal(c.stored, &note) != nil {
		return note, ops.ErrUnreadable
	}
	return note, nil
}

// IsCanceled reports whether an earlier step has ended with ErrCanceled.
func (c *Checkpoint) IsCanceled() bool { return errors.Is(c.failed, ErrCanceled) }

// encode sets the stored form, unless there is one.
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

// loadCheckpoint returns the steps that an earlier master has left of this operation, or nil.
func (r *Run) loadCheckpoint() *Checkpoint { return decodeCheckpoint(r.Job, r.Index) }

func decodeCheckpoint(j *state.Job, op int) *Checkpoint {
	left := Checkpoint{stored: j.Data}
	if j.Step != StepCommitted || json.Unmarshal(j.Data, &left) != nil || left.Op != op {
		return nil
	}
	return &left
}

// resumeOperation continues an operation whose commit an earlier master made.
func (r *Run) resumeOperation(ctx context.Context, op Operation, left *Checkpoint) (json.RawMessage, error) {
	if op.onResume != nil {
		if err := op.onResume(r, left); err != nil {
			return nil, err
		}
	}
	spread, err := r.Master.Republish(ctx)
	if err != nil {
		return nil, err
	}
	r.ReportSpread(spread)
	return r.RunSteps(ctx, left)
}

// RunSteps runs the steps that follow the publication of the map. If one of them fails, the
// change is in force all the same. It skips steps that only a later release knows.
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
