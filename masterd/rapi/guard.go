package rapi

import (
	"encoding/json"
	"errors"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
)

// Every write request must pass checkCaller and then checkMaster, which enforce the requirements that
// package ops declares for the operation. There are three kinds of writes: submitJob queues a job,
// commitCommand commits a command without a job, and runCall handles the rest. So that no handler can
// forget the checks, only this file submits jobs and commits commands, and only calls.go uses the
// backend's other writing methods.

// checkCaller returns an error if the caller of r is not allowed to request the operation op.
func checkCaller(r *http.Request, op ops.Info) error {
	switch c := getCaller(r); {
	case c.isGanetiSync():
		return checkSyncCaller(c, op)
	case !c.Permission.Allows(op.Permission) && op.Denied != nil:
		return op.Denied
	case !c.Permission.Allows(op.Permission):
		return refusePermission(c, op.Permission)
	case !c.Local && !op.OverRAPI:
		return op.Forbidden // if op.Forbidden is nil, the job is queued and then fails when it runs
	}
	return nil
}

// guardWrite checks that the caller may request op, and that the cluster can carry it out; see
// checkMaster. It returns the current state.
func (a *api) guardWrite(r *http.Request, op ops.Info) (*state.State, error) {
	if err := checkCaller(r, op); err != nil {
		return nil, err
	}
	return a.checkMaster(r, op)
}

// checkLeadership returns nil if this node is the active master, and otherwise an error that explains why
// not. For a GET request, which changes nothing, the error omits its usual note on whether the change
// took effect.
func (a *api) checkLeadership(r *http.Request) error {
	err := a.b.CheckIsMaster(r.Context())
	if r.Method == http.MethodGet {
		return stall.SetOutcome(err, "")
	}
	return err
}

// checkMaster returns the state. It fails unless this node is the master, and the cluster's feature level
// allows op. That includes a dry run, so that a parked master refuses every change with the same error.
func (a *api) checkMaster(r *http.Request, op ops.Info) (*state.State, error) {
	if err := a.checkLeadership(r); err != nil {
		return nil, err
	}
	if err := op.CheckParked(a.b.FindStall()); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return s, ops.CheckLevel(s, op.Level)
}

// submitJob queues a job of one operation and returns its number.
func submitJob[R any](a *api, r *http.Request, job *ops.Job[R], req R) (int64, error) {
	options := readOptions(r)
	op := job.Info
	op.Needs = job.NeedsOf(req)
	if err := checkCaller(r, op); err != nil {
		return 0, err
	}

	// If the client is retrying a request, return the job that its first attempt submitted, even if
	// this node has stopped being the master since.
	id, err := a.findSubmittedJob(r)
	if id != 0 || err != nil {
		return id, err
	}

	s, err := a.checkMaster(r, op)
	if err != nil {
		return 0, err
	}

	encoded, err := job.EncodeFor(s, req, options, a.now())
	if err != nil {
		return 0, err
	}
	if err := checkIgnoreHooks(options, op.IsRevocation(encoded.Body)); err != nil {
		return 0, err
	}

	bodies := []json.RawMessage{encoded.Body}
	summaries := []string{encoded.Summary}
	id, err = a.b.Submit(r.Context(), bodies, summaries, nameActor(r), requestID(r))
	return id, a.explainLostLeadership(r, err)
}

func readOptions(r *http.Request) opcode.Options {
	return opcode.Options{
		DryRun:      hasFlag(r, flagDryRun),
		NoRotate:    hasFlag(r, flagNoRotate),
		RAPI:        !getCaller(r).Local,
		IgnoreHooks: hasFlag(r, flagIgnoreHooks),
	}
}

// checkIgnoreHooks checks the option IgnoreHooks. Only root on the master may skip hooks, and only for
// an operation that revokes access.
func checkIgnoreHooks(o opcode.Options, revokes bool) error {
	switch {
	case !o.IgnoreHooks:
		return nil
	case o.RAPI:
		return cluster.Errorf(cluster.CodeForbidden, "only root on the master can ignore hooks")
	case !revokes:
		return badRequest("Hooks can be ignored only for a change that takes access away")
	}
	return nil
}

// commitCommand checks the caller and commits c directly, without a job. In a dry run it only checks
// that c would succeed.
func (a *api) commitCommand(r *http.Request, c ops.Command) error {
	s, err := a.guardWrite(r, c.Op())
	if err != nil {
		return err
	}
	if hasFlag(r, flagDryRun) {
		_, err = c.Simulate(s, a.now())
		return err
	}
	return a.explainLostLeadership(r, a.b.Change(r.Context(), c.Kind(), c.Body(), nameActor(r), requestID(r)))
}

// callBody is the implementation of an ops.Call. It carries out req, which has passed its checks
// against the state s, and returns the response.
type callBody[R any] func(r *http.Request, s *state.State, req R) (any, error)

// runCall carries out a write that needs no job. It checks req, the caller and the cluster's state
// against the requirements of the given ops.Call, and then passes req to the callback.
func runCall[R any](a *api, r *http.Request, call *ops.Call[R], req R, do callBody[R]) (any, error) {
	if err := call.CheckInput(req); err != nil {
		return nil, err
	}

	s, err := a.guardWrite(r, call.Info)
	if err != nil {
		return nil, err
	}

	if err := call.CheckState(s, req, !getCaller(r).Local); err != nil {
		return nil, err
	}
	if getCaller(r).isGanetiSync() && call.CheckSync != nil {
		if err := call.CheckSync(s, req); err != nil {
			return nil, err
		}
	}

	out, err := do(r, s, req)
	if cluster.CodeOf(err) == cluster.CodeNotMaster { // leadership was lost midway, so the call may have had an effect
		cluster.MarkUnsure(r.Context())
	}
	return out, err
}

// decodeCall decodes the HTTP body as the request of a call, and passes it to runCall.
func decodeCall[R any](a *api, r *http.Request, call *ops.Call[R], do callBody[R]) (any, error) {
	var req R
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	return runCall(a, r, call, req, do)
}

// explainLostLeadership handles the case that this node stopped being the master during a change. A
// majority of the voters may already have the change in their raft logs. So the not_master error is
// replaced with an error saying that the change may still take effect. Other errors are returned
// unchanged.
func (a *api) explainLostLeadership(r *http.Request, err error) error {
	if !errors.Is(err, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return err
	}

	cluster.MarkUnsure(r.Context())
	if now := a.b.Ready(); errors.Is(now, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return now
	}
	return cluster.Errorf(cluster.CodeNoQuorum,
		"this node stopped being the master while it made the change, which may still take effect").
		WithHint("when the cluster has a master again, see gnt-job list there before you repeat the command")
}
