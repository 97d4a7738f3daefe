package engine

import (
	"context"
	"encoding/json"
	"errors"

	"rolekey/masterd/state"
)

// Jobs run one at a time, but the master and the nodes commit other changes concurrently: changes of
// the voters or the feature level, joins of nodes, and removals of expired keys. If such a change
// makes the state refuse an operation's command, the operation is planned again. Every plan is safe to
// repeat until it has committed, because a new master would repeat it, too.

// MaxPlans is the maximum number of attempts to plan an operation. It is large enough to outlast all
// the concurrent commits that grow a cluster from one voter to seven.
const MaxPlans = 16

// planState tracks the attempts to plan the running operation.
type planState struct {
	// Planned is the cluster state at the start of the current planning attempt.
	Planned *state.State

	outdated bool            // a concurrent commit made the state refuse this attempt's command
	lines    []string        // lines that all attempts have logged so far
	repeated map[string]bool // lines of earlier attempts, which Log suppresses until the commit
}

// runPlans runs the plan function of op. If the plan fails because a concurrent commit made it
// outdated, runPlans tries again, for at most MaxPlans attempts.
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

// MarkOutdated requests that the operation be planned again if the current attempt fails before its
// commit.
func (r *Run) MarkOutdated() { r.outdated = true }

// markIfOutdated examines err, the error with which the state has refused a planned command. If the
// command's precondition does not hold, markIfOutdated requests that the operation be planned again.
// Other conflicts fail the job, because a second attempt could undo what an administrator has done in
// the meantime.
func (r *Run) markIfOutdated(err error) {
	if errors.Is(err, state.ErrOutdated) {
		r.MarkOutdated()
	}
}
