package rapi

import (
	"encoding/json"
	"errors"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/rapibackend"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Every write passes checkCaller and then checkMaster, with its declaration from package ops. There
// are three kinds: submitJob queues a job, commitCommand commits without one, and runCall does the
// rest. Only this file submits jobs and commits commands, and only calls.go uses the backend's other
// methods that write, so that a handler cannot forget the checks.

// checkCaller refuses a caller who may not ask for an operation.
func checkCaller(r *http.Request, op ops.Info) error {
	switch c := getCaller(r); {
	case c.isGanetiSync():
		return checkSyncCaller(c, op)
	case !c.Permission.Allows(op.Permission) && op.Denied != nil:
		return op.Denied
	case !c.Permission.Allows(op.Permission):
		return errForbidden
	case !c.Local && !op.OverRAPI:
		return op.Forbidden // if this is nil, the job is queued and fails when it runs
	}
	return nil
}

// guardWrite checks the caller, that this node is the master, and the feature level. It returns
// the state.
func (a *api) guardWrite(r *http.Request, op ops.Info) (*state.State, error) {
	if err := checkCaller(r, op); err != nil {
		return nil, err
	}
	return a.checkMaster(r, op.Level)
}

// checkOffice returns why this node does not work as master, or nil. For a GET, the error omits what
// has become of the change, because there is none.
func (a *api) checkOffice(r *http.Request) error {
	b, ok := a.b.(rapibackend.OfficeChecker)
	switch {
	case !ok:
		return a.b.Ready()
	case r.Method == http.MethodGet:
		return voterclocks.SetOutcome(b.CheckOffice(r.Context()), "")
	}
	return b.CheckOffice(r.Context())
}

// checkMaster returns the state. It fails unless this node is the master, and the cluster has at least
// the given feature level.
func (a *api) checkMaster(r *http.Request, level int) (*state.State, error) {
	if err := a.checkOffice(r); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return s, ops.CheckLevel(s, level)
}

// submitJob queues a job of one operation and returns its number.
func submitJob[R any](a *api, r *http.Request, job *ops.Job[R], req R) (int64, error) {
	options := readOptions(r)
	op := job.Info
	op.Needs = job.NeedsOf(req, options)
	if err := checkCaller(r, op); err != nil {
		return 0, err
	}

	// A repeated request gets the number of its first job, even if this node is no longer the master.
	id, err := a.findSubmittedJob(r)
	if id != 0 || err != nil {
		return id, err
	}

	s, err := a.checkMaster(r, op.Level)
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
	return id, a.explainLostLeadership(err)
}

func readOptions(r *http.Request) opcode.Options {
	return opcode.Options{
		DryRun:      hasFlag(r, flagDryRun),
		NoRotate:    hasFlag(r, flagNoRotate),
		RAPI:        !getCaller(r).Local,
		IgnoreHooks: hasFlag(r, flagIgnoreHooks),
	}
}

// checkIgnoreHooks refuses to skip the hooks of anything but a revocation by root.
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

// commitCommand commits a change without a job. A dry run only checks it.
func (a *api) commitCommand(r *http.Request, c ops.Command) error {
	s, err := a.guardWrite(r, c.Op())
	if err != nil {
		return err
	}
	if hasFlag(r, flagDryRun) {
		_, err = c.Simulate(s, a.now())
		return err
	}
	return a.explainLostLeadership(a.b.Change(r.Context(), c.Kind(), c.Body(), nameActor(r), requestID(r)))
}

// callBody carries out a request that has passed its checks against s, and returns the answer.
type callBody[R any] func(r *http.Request, s *state.State, req R) (any, error)

// runCall makes the checks that a call declares, and carries it out.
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
		err = unsureError{err}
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

// explainLostLeadership explains the error of a change during which this node stopped being the
// master. Whether a majority has the change in its log is not known.
func (a *api) explainLostLeadership(err error) error {
	if !errors.Is(err, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return err
	}
	if now := a.b.Ready(); errors.Is(now, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return unsureError{now}
	}
	return cluster.Errorf(cluster.CodeNoQuorum,
		"this node stopped being the master while it made the change, which may still take effect").
		WithHint("when the cluster has a master again, see gnt-job list there before you repeat the command")
}
