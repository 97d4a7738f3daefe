package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Run is the job that is running.
type Run struct {
	Master Master
	Job    *state.Job
	Update state.JobUpdate // what goes into the next commit
	Began  *state.State    // before the job changed anything; nil: not known

	LastSpread Spread           // as the nodes last reported it
	Late       []cluster.NodeID // nodes that have used up their time in this job
	Preview    remaining.List   // the access that would remain after a dry run
	Surveyed   time.Time        // when the survey after a loss of role began

	operationState
	reportState

	finished time.Time // when its operations had ended
	table    *Table
	warned   []string // lines that LogOnce has written
}

// operationState is the part of a Run that begins anew with each operation.
type operationState struct {
	opcode.Options
	planState
	Index        int                 // in Job.Ops
	Rejoining    string              // the node that is being added again, which may not follow the newest map
	AdjustSpread func(Spread) Spread // corrects the times in a report; may be nil

	hasSkippedWork bool // unreachable nodes have missed more than the map

	counted bool        // the operation has reported which nodes have the newest map
	idle    *hooks.Idle // of the pre phase of the hooks; nil: an earlier master ran it
}

// State returns the newest state.
func (r *Run) State() *state.State { return r.Master.State() }

// Now returns the master's time.
func (r *Run) Now() time.Time { return r.Master.Now() }

// Body returns the running operation as the job stores it.
func (r *Run) Body() json.RawMessage { return r.Job.Ops[r.Index] }

// restoreResults takes over what the job has stored of its operations.
func (r *Run) restoreResults() {
	r.Update.OpStatus = slices.Clone(r.Job.OpStatus)
	r.Update.OpResult = slices.Clone(r.Job.OpResult)
	for len(r.Update.OpResult) < len(r.Job.Ops) {
		r.Update.OpResult = append(r.Update.OpResult, json.RawMessage("null"))
	}
	r.restoreFindings()
}

func (r *Run) runOperations(ctx context.Context) error {
	r.restoreResults()
	if err := r.checkSubmitter(); err != nil {
		return err
	}

	for i := range r.Job.Ops {
		if r.Job.OpStatus[i].Ended() {
			continue
		}

		r.operationState = operationState{Index: i}
		if r.IsCanceling() && r.loadCheckpoint() == nil {
			return ErrCanceled
		}

		r.Update.OpStatus[i] = state.JobRunning
		result, err := r.runOperation(ctx)
		if err == nil {
			err = r.CancelOvertaken(ctx)
		}
		if err != nil {
			return err
		}
		r.Update.OpStatus[i], r.Update.OpResult[i] = state.JobSuccess, result
	}
	return nil
}

// runOperation plans the running operation, or resumes it.
func (r *Run) runOperation(ctx context.Context) (json.RawMessage, error) {
	var head struct {
		ID string `json:"OP_ID"`
		opcode.Options
	}
	if json.Unmarshal(r.Body(), &head) != nil {
		return nil, ops.ErrUnreadable
	}
	r.Options = head.Options

	op, known := r.table.findOperation(head.ID)
	if op.afterward != nil {
		defer op.afterward(ctx, r)
	}
	if left := r.loadCheckpoint(); left != nil {
		return r.resumeOperation(ctx, op, left)
	}

	if !known {
		return nil, ops.Prereq(roles.WrongInput, "Opcode %.64s is not known", head.ID)
	}
	if err := r.table.CheckOptions(r); err != nil {
		return nil, err
	}

	result, err := r.runPlans(ctx, op)
	if err == nil && op.Has(ops.InForce) && !r.counted && !r.DryRun {
		err = r.ConfirmMap(ctx)
	}
	return result, err
}

// hasEnded reports whether the job has ended in the state.
func (r *Run) hasEnded() bool {
	j := r.State().Jobs[r.Job.ID]
	return j == nil || j.Status.Ended()
}

// recordEnd records how the job ended.
func (r *Run) recordEnd(ctx context.Context, err error) error {
	r.Update.Status = state.JobSuccess
	if errors.Is(err, ErrCanceled) { // its earlier operations keep their results
		r.Update.Status = state.JobCanceled
		for i := r.Index; i < len(r.Update.OpStatus); i++ {
			r.Update.OpStatus[i] = state.JobCanceled
		}
	} else if err != nil {
		r.Update.Status = state.JobError
		text := err.Error()
		if p := (*roles.PrereqError)(nil); errors.As(err, &p) && p.Hint != "" {
			text += "\nhint: " + p.Hint
		}
		text = safetext.Shorten(text, state.MaxError)
		r.Update.Error = &text
		r.Update.OpResult[r.Index] = encodeFailure(err)
		for i := r.Index; i < len(r.Update.OpStatus); i++ {
			r.Update.OpStatus[i] = state.JobError
		}
	}

	r.addOpenResults()
	r.explainSlowNodes()
	ferr := r.FlushLog(ctx)
	if ferr == nil || isLeadershipLost(ferr) || ctx.Err() != nil {
		return ferr
	}

	if r.hasEnded() { // canceled meanwhile; nothing was committed
		return nil
	}

	// A master that gave up here would begin the same job again.
	text := safetext.Shorten(fmt.Sprintf("the job has finished, and its result cannot be recorded: %v", ferr), state.MaxError)
	r.Update = state.JobUpdate{ID: r.Job.ID, Status: state.JobError, Error: &text}
	return r.FlushLog(ctx)
}

// encodeFailure renders an error as Ganeti's opresult.
func encodeFailure(err error) json.RawMessage {
	var p *roles.PrereqError
	var veto *hooks.Abort
	result := []any{"OpExecError", []string{safetext.Shorten(err.Error(), state.MaxError)}}
	switch {
	case errors.As(err, &p):
		result = []any{"OpPrereqError", []string{safetext.Shorten(p.Msg, state.MaxError), string(p.Class)}}
	case errors.As(err, &veto):
		result = []any{"HooksAbort", veto.Args()}
	}
	b, err := json.Marshal(result)
	if err != nil {
		return json.RawMessage("null")
	}
	return b
}

// NameNode returns the name of a node, or its UUID if it is removed.
func (r *Run) NameNode(id cluster.NodeID) cluster.Name {
	if n := r.State().Node(id); n != nil {
		return n.Name
	}
	return cluster.Name(id.String())
}

// findStartState returns the state before the first change of a job; nil if that was made before
// this master took up the job.
func findStartState(s *state.State, j *state.Job) *state.State {
	if (j.Status != state.JobQueued && j.Status != state.JobWaiting) || j.HasCommitted() || ops.HasTrait(j, ops.FollowsChange) {
		return nil
	}
	return s
}

// IsRemoteJob reports whether somebody asked for an operation of the job over the remote API.
func (r *Run) IsRemoteJob() bool {
	return slices.ContainsFunc(r.Job.Ops, func(body json.RawMessage) bool { return opcode.ParseOptions(body).RAPI })
}

// AreOthersWaiting reports whether other jobs are queued.
func (r *Run) AreOthersWaiting() bool {
	return slices.ContainsFunc(listQueue(r.State()), func(j *state.Job) bool { return j.ID != r.Job.ID })
}

// Submit queues a job of one operation for the actor of this job.
func (r *Run) Submit(ctx context.Context, op opcode.Op) error {
	_, err := r.Change(ctx, state.KindJobSubmit, state.SubmitOp(op))
	return err
}
