package engine

import (
	"context"
	"encoding/json"
	"errors"

	"rolekey/masterd/state"
)

// Jobs run one at a time, but the master and the nodes commit beside them: voters, the feature
// level, admissions, expired keys. If that makes the state refuse the command of a plan, the operation
// is planned again. Every plan can be repeated up to its commit, because the next master does so too.

// MaxPlans is how often a change is planned. It allows for all steps from one voter to seven.
const MaxPlans = 16

// planState is what the engine knows of the plans of the running operation.
type planState struct {
	// Planned is the state when the present plan began.
	Planned *state.State

	outdated bool            // a later commit has made the state refuse the command of this plan
	lines    []string        // that the plans have logged
	repeated map[string]bool // the lines of earlier plans, until the commit
}

// runPlans runs the plan of an operation, and repeats that while it is outdated.
func (r *Run) runPlans(ctx context.Context, op Operation) (json.RawMessage, error) {
	defer func() { r.repeated = nil }()
	for plans := 1; ; plans++ {
		r.Planned = r.State()
		r.outdated = false
		result, err := op.plan(ctx, r)
		if err == nil || !r.outdated || plans == MaxPlans || ctx.Err() != nil || r.HasCommitted() || r.IsCanceling() || r.hasEnded() {
			return result, err
		}
		r.repeated = map[string]bool{}
		for _, line := range r.lines {
			r.repeated[line] = true
		}
	}
}

// MarkOutdated has the operation planned again if its plan fails before the commit.
func (r *Run) MarkOutdated() { r.outdated = true }

// noteRefusal marks the plan as outdated if the precondition of its command does not hold. Other conflicts
// fail the job, because a second plan could undo what an administrator has done meanwhile.
func (r *Run) noteRefusal(err error) {
	if errors.Is(err, state.ErrOutdated) {
		r.MarkOutdated()
	}
}
