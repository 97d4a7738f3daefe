// Package jobs runs the replicated jobs of the cluster on the elected master.
//
// A job is a record in the replicated state. The commit that changes the cluster also
// notes, in the same entry, which steps are left. So if this master dies, the next one
// resumes the job exactly there: no step is left out, and none is repeated that must not
// be. Jobs run one at a time, in the order of their numbers. A job can be canceled until
// it has committed something; then it goes on to the end of its operation.
//
// A Runner belongs to one term of one master; Run is called once.
package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Spread tells which nodes a change has reached.
type Spread struct {
	Done, All   int // nodes that confirmed it, of those that are not offline
	Unreachable []state.Unreachable
	Unsaved     []string // warnings about nodes that confirmed it and cannot store it
	Problems    []string // of nodes that confirmed it, as "node: text"
	Notes       []string // other lines for the job's log
	NotAsking   []string // warnings about nodes whose sshd does not follow ssh_authorize=command

	// PeopleUntil says when the SSH keys of people expire on an unreachable node, by its name.
	PeopleUntil map[string]time.Time
}

// Cluster is the master, as jobs use it.
type Cluster interface {
	State() *state.State
	Watch() <-chan struct{}
	Now() time.Time
	// Change commits a command and publishes the map that it yields.
	Change(ctx context.Context, kind string, body any, actor, request string) (Spread, error)
	// Republish delivers the newest map again and reports who holds it.
	Republish(ctx context.Context) (Spread, error)
	// Redistribute does the same with the whole roster, and has the nodes rewrite the
	// files that they derive from map and roster.
	Redistribute(ctx context.Context) (Spread, error)
	// Dismiss delivers the newest map to a node that has been removed.
	Dismiss(ctx context.Context, gone *state.Node) error
	// Voting returns who votes in the map and in raft, and who answers now.
	Voting(ctx context.Context) roles.View
	// Answers returns nil if a node answers with its version, else why it does not.
	Answers(ctx context.Context, node cluster.NodeID) error
	// AnswersAt does the same at an address that the node may not have yet.
	AnswersAt(ctx context.Context, node cluster.NodeID, addr netip.Addr) error
	// KeyCreate has a node make its candidate keys, and install the certificate if the
	// request contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	// KeyDestroy has a node destroy its candidate keys.
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// SSHSettle has a node wait until no SSH login is undecided.
	SSHSettle(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)
	// Inspect asks a node for its present state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// CertPrepare has a node make its next keys. CertInstall has it use the certificates
	// that were issued for them.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair has a node correct its own files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// Verify checks the cluster, passes each line of its report to tell, and returns what
	// it found.
	Verify(ctx context.Context, op json.RawMessage, tell func(line string)) (verify.Report, error)
	// Hooks has nodes run the administrator's scripts.
	Hooks(ctx context.Context, c hooks.Call) hooks.Report
}

// Confirmer is a Cluster with a cheaper form of Republish: Confirm asks only the nodes
// that have not confirmed the newest map yet.
type Confirmer interface {
	Confirm(ctx context.Context) (Spread, error)
}

// Runner runs jobs.
type Runner struct {
	c   Cluster
	log *zap.Logger
}

// New makes a runner.
func New(c Cluster, log *zap.Logger) *Runner { return &Runner{c: c, log: log} }

// Run runs jobs until ctx ends, which is when leadership ends. An error means that this
// master could not even record how a job ended.
func (r *Runner) Run(ctx context.Context) error {
	tasks := task.New(ctx)
	tasks.Go("run jobs", r.work)
	tasks.Go("cancel jobs", r.bury)
	if err := tasks.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (r *Runner) work(ctx context.Context) error {
	for {
		changed := r.c.Watch()
		if j := next(r.c.State()); j != nil {
			if err := r.one(ctx, j); err != nil {
				return err
			}
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// next returns the oldest job that has not ended and is not doomed.
func next(s *state.State) *state.Job {
	for j := range s.ActiveJobs() {
		if !doomed(j) {
			return j
		}
	}
	return nil
}

// one runs a job until it ends or this master's term does.
func (r *Runner) one(ctx context.Context, j *state.Job) error {
	ctx = rpc.WithRequestID(ctx, j.RequestID)
	run := &run{c: r.c, job: j, update: state.JobUpdate{ID: j.ID}, began: beganWith(r.c.State(), j)}
	wanted, stop := r.whileWanted(ctx, j.ID)
	err := task.Contain(func() error { return run.all(wanted) }) // or every master would resume the job, and fail
	stop()
	if ctx.Err() != nil {
		return context.Cause(ctx) // the next master resumes the job
	}
	if lost(err) {
		return fmt.Errorf("run job %d: %w", j.ID, err)
	}
	if r.gone(j.ID) {
		r.log.Info("job canceled", zap.Int64("job", j.ID), zap.Strings("summary", j.Summary))
		return nil
	}
	if err != nil && run.canceling() && !run.committed() {
		err = errCanceled
	}
	if bug := task.ContainFunc(func() { run.settleGrants(ctx, err) }); bug != nil {
		err = errors.Join(err, bug)
	}
	r.log.Info("job ended", zap.Int64("job", j.ID), zap.Strings("summary", j.Summary), zap.Error(err))
	if err := run.finish(ctx, err); ctx.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}

// lost reports whether an error says that this node is not the master any more.
func lost(err error) bool {
	c := cluster.CodeOf(err)
	return c == cluster.CodeNotMaster || c == cluster.CodeNoQuorum
}

// run is the job that is running. It collects what there is to record in update, which
// goes into the next commit.
type run struct {
	c       Cluster
	job     *state.Job
	update  state.JobUpdate
	op      int
	dry     bool             // the operation only says what it would do
	keep    bool             // the operation does not replace the shared SSH key
	remote  bool             // the operation was asked for over RAPI
	counted bool             // the operation has reported which nodes have the newest map
	anew    string           // the node that is being added again, which may not follow the newest map
	warned  []string         // lines that once has written
	idle    *hooks.Idle      // of the operation's pre phase; nil: an earlier master ran it
	person  *formerAccess    // the operation is about a person; else nil
	reached Spread           // as report told it last
	began   *state.State     // before the job changed anything; nil: not known
	late    []cluster.NodeID // nodes whose services did not follow in time
}

// resume is what a commit notes about the steps that are left.
type resume struct {
	Op      int          `json:"op"`
	Node    state.Node   `json:"node,omitzero"` // as it was before the commit; zero: the operation is about the cluster
	Steps   []roles.Step `json:"steps"`
	Results [][2]string  `json:"results"`
	Cert    []byte       `json:"cert,omitempty"` // of a promotion

	Retire []cluster.SSHKey `json:"retire,omitempty"` // the keys that stepRoll removes
	Now    bool             `json:"now,omitempty"`    // stepRoll removes them without waiting for logins
	Renew  *renewal         `json:"renew,omitempty"`  // of opcode.ClusterRenewCrypto
	Person string           `json:"person,omitempty"` // who lost access to the locks, for stepRelock; "": nobody
	Admin  *formerAccess    `json:"admin,omitempty"`  // of opcode.ClusterAdmin

	voters []cluster.NodeID // the map's voters after a loss of role; nil: as before
}

const stepCommitted = "committed"

func (r *run) all(ctx context.Context) error {
	r.update.OpStatus = slices.Clone(r.job.OpStatus)
	r.update.OpResult = slices.Clone(r.job.OpResult)
	for len(r.update.OpResult) < len(r.job.Ops) {
		r.update.OpResult = append(r.update.OpResult, json.RawMessage("null"))
	}
	for i := range r.job.Ops {
		if r.job.OpStatus[i].Ended() {
			continue
		}
		r.op, r.idle, r.counted, r.anew, r.person = i, nil, false, "", nil
		if r.canceling() && r.left() == nil {
			return errCanceled
		}
		r.update.OpStatus[i] = state.JobRunning
		result, err := r.execute(ctx, r.job.Ops[i])
		if err != nil {
			return err
		}
		r.update.OpStatus[i], r.update.OpResult[i] = state.JobSuccess, result
	}
	return nil
}

func (r *run) execute(ctx context.Context, raw json.RawMessage) (json.RawMessage, error) {
	var op struct {
		ID       string `json:"OP_ID"`
		DryRun   bool   `json:"dry_run"`
		NoRotate bool   `json:"no_rotate"`
		RAPI     bool   `json:"rapi"`
	}
	if err := json.Unmarshal(raw, &op); err != nil {
		return nil, errUnreadable
	}
	r.remote = op.RAPI
	if left := r.left(); left != nil {
		r.person = left.Admin
		if op.ID == opcode.NodeReadd {
			r.anew = string(left.Node.Name)
		}
		return r.rest(ctx, left)
	}
	do, ok := ops[op.ID]
	if !ok {
		return nil, &roles.PrereqError{Class: roles.WrongInput, Msg: fmt.Sprintf("Opcode %.64s is not known", op.ID)}
	}
	r.dry, r.keep = op.DryRun, op.NoRotate
	switch {
	case r.keep && r.remote:
		return nil, prereq(roles.WrongState, "Only root on the master may leave the shared SSH key as it is")
	case r.keep && !r.sharing():
		return nil, prereq(roles.WrongInput, "There is nothing to be left unrotated: every master candidate has an SSH key of its own")
	}
	result, err := do(ctx, r, raw)
	if err == nil && inForce[op.ID] && !r.counted && !r.dry {
		err = r.confirm(ctx)
	}
	return result, err
}

// left returns the steps that an earlier master has left of this operation, or nil.
func (r *run) left() *resume { return leftOf(r.job, r.op) }

func leftOf(j *state.Job, op int) *resume {
	if j.Step != stepCommitted {
		return nil
	}
	var left resume
	if json.Unmarshal(j.Data, &left) != nil || left.Op != op {
		return nil
	}
	return &left
}

// say appends a line to the job's log.
func (r *run) say(text string) {
	r.update.Log = append(r.update.Log, state.LogLine{Op: r.op, Text: clip(text, state.MaxLogText)})
}

// ended reports whether the job has ended in the state.
func (r *run) ended() bool {
	j := r.c.State().Jobs[r.job.ID]
	return j == nil || j.Status.Ended()
}

// flush commits what update has collected.
func (r *run) flush(ctx context.Context) error {
	u := r.said()
	_, err := r.c.Change(ctx, state.KindJobUpdate, u, r.job.Actor, r.job.RequestID)
	r.drained()
	return err
}

// drained empties update after a commit.
func (r *run) drained() {
	u := r.update
	r.update = state.JobUpdate{ID: u.ID, OpStatus: u.OpStatus, OpResult: u.OpResult}
}

// finish records how the job ended.
func (r *run) finish(ctx context.Context, err error) error {
	r.update.Status = state.JobSuccess
	if errors.Is(err, errCanceled) { // its earlier operations keep their results
		r.update.Status = state.JobCanceled
		for i := r.op; i < len(r.update.OpStatus); i++ {
			r.update.OpStatus[i] = state.JobCanceled
		}
	} else if err != nil {
		r.update.Status = state.JobError
		text := err.Error()
		if p := (*roles.PrereqError)(nil); errors.As(err, &p) && p.Hint != "" {
			text += "\nhint: " + p.Hint
		}
		text = clip(text, state.MaxError)
		r.update.Error = &text
		r.update.OpResult[r.op] = failure(err)
		for i := r.op; i < len(r.update.OpStatus); i++ {
			r.update.OpStatus[i] = state.JobError
		}
	}
	ferr := r.flush(ctx)
	if ferr == nil || lost(ferr) || ctx.Err() != nil {
		return ferr
	}
	if r.ended() { // canceled meanwhile; nothing was committed
		return nil
	}
	// A master that gave up here would begin the same job again.
	text := clip(fmt.Sprintf("the job has ended, and its result cannot be recorded: %v", ferr), state.MaxError)
	r.update = state.JobUpdate{ID: r.job.ID, Status: state.JobError, Error: &text}
	return r.flush(ctx)
}

// failure renders an error as Ganeti's opresult.
func failure(err error) json.RawMessage {
	var p *roles.PrereqError
	var veto *hooks.Abort
	result := []any{"OpExecError", []string{clip(err.Error(), state.MaxError)}}
	switch {
	case errors.As(err, &p):
		result = []any{"OpPrereqError", []string{clip(p.Msg, state.MaxError), string(p.Class)}}
	case errors.As(err, &veto):
		result = []any{"HooksAbort", veto.Args()}
	}
	b, err := json.Marshal(result)
	if err != nil {
		return json.RawMessage("null")
	}
	return b
}
