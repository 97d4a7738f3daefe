package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Run holds the state of one attempt to carry out a job.
type Run struct {
	Master Master
	Job    *state.Job
	Update state.JobUpdate // pending changes to the job record, sent with the next commit
	Began  *state.State    // cluster state before the job's first change, or nil if unknown

	LastPropagation Propagation      // latest report of which nodes have confirmed the map
	Late            []cluster.NodeID // nodes whose services this job has already given up waiting for
	Preview         remaining.List   // in a dry run, the access that would remain after the change
	Scanned         time.Time        // when the job began to query the nodes about a revoked role

	operationState
	reportState

	finished time.Time // when the job's operations finished
	table    *Table
	warned   []string // lines that LogOnce has written
}

// operationState is the part of a Run that is reset for each operation.
type operationState struct {
	opcode.Options
	planState
	Index             int                           // index of the current operation in Job.Ops
	Rejoining         string                        // name of the node being re-added, which need not confirm the newest map
	AdjustPropagation func(Propagation) Propagation // if not nil, corrects the expiry times that ReportPropagation reports

	// hasSkippedWork is true if the unreachable nodes have missed other work besides receiving the map.
	// The job then stays incomplete even if those nodes confirm the map later.
	hasSkippedWork bool

	// hasRecordedPropagation is true once the operation has recorded which nodes have the newest map.
	hasRecordedPropagation bool

	// idle records the nodes that reported during the pre hooks that they have no post hooks. It is nil
	// if this Run has not run the pre hooks, for example because an earlier master did.
	idle *hooks.Idle
}

// State returns the newest state.
func (r *Run) State() *state.State { return r.Master.State() }

// Now returns the master's time.
func (r *Run) Now() time.Time { return r.Master.Now() }

// Body returns the JSON request of the running operation, as stored in the job.
func (r *Run) Body() json.RawMessage { return r.Job.Ops[r.Index] }

// restoreResults initializes r with the operation statuses, results and findings that are stored in the
// job.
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
			err = r.CancelSuperseded(ctx)
		}
		if err != nil {
			return err
		}
		r.Update.OpStatus[i], r.Update.OpResult[i] = state.JobSuccess, result
	}
	return nil
}

// runOperation runs the current operation and returns its result. If the operation has already
// committed a checkpoint, it resumes from there.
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
	if err == nil && op.Has(ops.InForce) && !r.hasRecordedPropagation && !r.DryRun {
		err = r.ConfirmMap(ctx)
	}
	return result, err
}

// hasEnded reports whether the replicated state shows the job as ended, or does not contain it.
func (r *Run) hasEnded() bool {
	j := r.State().Jobs[r.Job.ID]
	return j == nil || j.Status.Ended()
}

// recordEnd commits the job's final status and results. err is the error that ended the job, or nil on
// success.
func (r *Run) recordEnd(ctx context.Context, err error) error {
	r.Update.Status = state.JobSuccess
	if errors.Is(err, ErrCanceled) { // operations that have already finished keep their results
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

	if r.hasEnded() { // the job was canceled in the meantime, so the update was refused
		return nil
	}

	// The result could not be stored, so mark the job as failed with a minimal update. Otherwise it
	// would stay active, and the master would start it again.
	text := safetext.Shorten(fmt.Sprintf("the job has finished, and its result cannot be recorded: %v", ferr), state.MaxError)
	r.Update = state.JobUpdate{ID: r.Job.ID, Status: state.JobError, Error: &text}
	return r.FlushLog(ctx)
}

// encodeFailure encodes err in the format that Ganeti uses for the "opresult" of a failed operation.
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

// findStartState returns the current state s if job j has certainly changed nothing yet. It returns nil
// if j's first change may already have been committed, for example by an earlier master.
func findStartState(s *state.State, j *state.Job) *state.State {
	if (j.Status != state.JobQueued && j.Status != state.JobWaiting) || j.HasCommitted() || ops.HasTrait(j, ops.FollowsChange) {
		return nil
	}
	return s
}

// IsRemoteJob reports whether any operation of the job was requested over the remote API.
func (r *Run) IsRemoteJob() bool {
	return slices.ContainsFunc(r.Job.Ops, func(body json.RawMessage) bool { return opcode.ParseOptions(body).RAPI })
}

// AreOthersWaiting reports whether other jobs are queued.
func (r *Run) AreOthersWaiting() bool {
	return slices.ContainsFunc(listQueue(r.State()), func(j *state.Job) bool { return j.ID != r.Job.ID })
}

// Submit queues a new job that consists of op, on behalf of the submitter of this job.
func (r *Run) Submit(ctx context.Context, op opcode.Op) error {
	_, err := r.Change(ctx, state.KindJobSubmit, state.SubmitOp(op))
	return err
}
