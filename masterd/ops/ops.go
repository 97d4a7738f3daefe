// Package ops declares the operations that the master can perform. Each operation is declared once,
// with its request type, the feature level and permission that it requires, its hook, its priority in
// the job queue, and its audit log entry. An operation either runs as a job or is direct, which means
// that it runs without a job.
//
// The remote API encodes a job with a declaration, and package engine decodes the job with the same
// declaration. Package jobs implements the operations that run as jobs: it contains the plans, which
// check a request and commit its change, and the steps that run after the commit.
//
// # Direct operations
//
// The code in direct*.go plans the operations that run without a job. The Plan functions check a
// request against the cluster state and return the command to commit. They commit nothing themselves.
package ops

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
)

// Needs holds the feature level and the permission that a request requires.
type Needs struct {
	Level      int                // minimum feature level; zero if cluster.MinFeatureLevel is enough
	Permission cluster.Permission // minimum permission of a remote API caller
}

// raise combines two Needs, returning the higher feature level and the higher permission.
func (n Needs) raise(by Needs) Needs {
	if by.Permission != "" && !n.Permission.Allows(by.Permission) {
		n.Permission = by.Permission
	}
	n.Level = max(n.Level, by.Level)
	return n
}

// CheckLevel returns an error if the cluster is below a feature level.
func CheckLevel(s *state.State, level int) error {
	if level <= s.FeatureLevel {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "it needs feature level %d, and the cluster is at level %d", level, s.FeatureLevel).
		WithHint("%s", s.LevelHint())
}

// Info is the part of an operation's declaration that does not depend on the request type.
type Info struct {
	ID string
	Needs

	// OverRAPI is true if remote API callers may request the operation, and not only root on the
	// master.
	OverRAPI bool

	// ForGanetiSync is true if "rolekey ganeti sync" may request the operation, regardless of
	// Permission and OverRAPI.
	ForGanetiSync bool

	// Forbidden is the error that the API returns to a remote caller if OverRAPI is false. If Forbidden
	// is nil, the job is queued and fails when it runs.
	Forbidden error

	// Denied is the error that the API returns to a caller who lacks the higher permission required by
	// Job.Raise. If it is nil, a generic error is returned.
	Denied error

	// Revokes reports whether a request revokes access. It is nil if the operation never does. It must
	// agree with opcode.Request.IsRevocation, which the replicated state uses to order the job queue.
	Revokes func(opcode.Request) bool

	Traits Trait

	// Kind is the kind of raft command that a request commits, and Act is the action recorded in the
	// audit log. For most operations, the function declare or record.attachTo sets both fields. Kind is
	// empty for an operation that commits nothing itself.
	Kind string
	Act  audit.Act
}

// Trait is a bit set of properties of an operation that affect how the engine runs it.
type Trait uint

const (
	// InForce means that a successful job guarantees that its result is in effect on all nodes, except
	// those that the job reports. The nodes are checked even if the state needed no change, because an
	// earlier job may not have reached all of them.
	InForce Trait = 1 << iota
	// ServicesFollow is like InForce, but guarantees only that the services on the nodes have applied
	// the result. InForce implies it.
	ServicesFollow
	// CompletesLater means that the operation's findings do not make the job incomplete, because the
	// master finishes the remaining work by itself. Nodes that have not confirmed the map still make
	// the job incomplete.
	CompletesLater
	// FollowsChange means that the change is committed before the job is submitted.
	FollowsChange
	// RollsBack means that the job can be canceled after its commit.
	RollsBack
	// OnlyReportsAfterCommit means that once the job has committed, the next revocation need not wait
	// for the job's remaining steps.
	OnlyReportsAfterCommit
	// Yields means that the job is suspended even to let the dry run of a revocation go first.
	Yields
	// WithoutJob marks the operations that run without a job: those of the types Direct and Call.
	WithoutJob
	// ChangesNothing marks an operation that needs no line in the audit log.
	ChangesNothing
	// WorksWhileParked marks an operation that the master carries out below cluster.MinFeatureLevel, too.
	WorksWhileParked
)

// CheckParked returns an error if report, which may be nil, says that the master is parked, and the
// operation does not work then. It lets a request fail before any other work, also in a dry run.
func (i Info) CheckParked(report *stall.Report) error {
	if report == nil || report.Parked == "" || i.Traits&WorksWhileParked != 0 {
		return nil
	}
	return report.Refuse("")
}

// Has reports whether the operation has any of the traits.
func (i Info) Has(t Trait) bool { return i.Traits&t != 0 }

// IsRevocation reports whether an encoded request takes access away.
func (i Info) IsRevocation(body json.RawMessage) bool {
	return i.Revokes != nil && i.Revokes(opcode.ParseRequest(body))
}

// Job declares an operation that runs as a job, with a request of type R. The request is stored in the
// replicated state, where every reader can see it, so R must not contain a secret.
type Job[R any] struct {
	Info

	// Raise, if not nil, returns the feature level and permission that a particular request requires
	// beyond Info.Needs.
	Raise func(R) Needs

	// Preview returns the state that req would produce, so that roles.CompareAccess can determine whether a
	// person loses access. It returns s if req would be refused. Preview is nil if a loss of access is
	// always evident from the request alone.
	Preview func(s *state.State, req R, now time.Time) *state.State

	// About returns the subject of a request, such as a node name, for the job's summary. It is nil if
	// the subject is the whole cluster.
	About func(R) string

	// Hook returns the description of the operation for the administrator's hook scripts. If Hook is
	// nil, no scripts run. n is the target node as it was before the change, or nil for a cluster-wide
	// operation.
	Hook func(s *state.State, req R, n *state.Node) hooks.Op

	// Refuse returns the error for a job that was submitted over the remote API although OverRAPI is
	// false. If Refuse is nil, a generic error is used.
	Refuse func(R) *roles.PrereqError

	// Unreadable is the prefix of the error message for a request that cannot be decoded. If it is
	// empty, ErrUnreadable is used.
	Unreadable string
}

// Table has all declared operations, by ID. It must not be modified after the package is initialized.
var Table = map[string]Info{}

func addToTable(i Info) {
	if _, twice := Table[i.ID]; twice || i.Permission == "" {
		panic("ops: " + i.ID + " is declared twice, or without a permission")
	}
	if i.Act == "" && !i.Has(ChangesNothing) {
		panic("ops: " + i.ID + " has no line in the audit log")
	}
	Table[i.ID] = i
}

// declare registers an operation that runs as a job, and returns its completed declaration.
func declare[R any](j Job[R]) *Job[R] {
	j.Kind, j.Act = state.KindJobSubmit, audit.JobSubmitted
	addToTable(j.Info)
	return &j
}

// Lookup returns the declaration of the operation that body encodes, or the zero Info if the operation
// is unknown.
func Lookup(body json.RawMessage) Info { return Table[opcode.ID(body)] }

// HasTrait reports whether any operation of a job has any of the traits.
func HasTrait(j *state.Job, t Trait) bool {
	return slices.ContainsFunc(j.Ops, func(body json.RawMessage) bool { return Lookup(body).Has(t) })
}

// NeedsOf returns the feature level and permission that req requires.
func (j *Job[R]) NeedsOf(req R) Needs {
	if j.Raise == nil {
		return j.Needs
	}
	return j.raise(j.Raise(req))
}

// Encode encodes req and the options o in the form in which a job stores an operation.
func (j *Job[R]) Encode(req R, o opcode.Options) (opcode.Op, error) {
	about := ""
	if j.About != nil {
		about = j.About(req)
	}
	return opcode.New(j.ID, about, req, o)
}

// EncodeFor is like Encode, but also marks the operation as a revocation if anybody would lose access
// by it. s is the state at the time the job is submitted.
func (j *Job[R]) EncodeFor(s *state.State, req R, o opcode.Options, now time.Time) (opcode.Op, error) {
	op, err := j.Encode(req, o)
	if err != nil || j.Preview == nil || j.IsRevocation(op.Body) {
		return op, err
	}
	o.Revokes = roles.CompareAccess(s, j.Preview(s, req, now), now).Revokes()
	return j.Encode(req, o)
}

// Decode returns the request of a stored operation.
func (j *Job[R]) Decode(body json.RawMessage) (req R, err error) {
	switch err := json.Unmarshal(body, &req); {
	case err == nil:
		return req, nil
	case j.Unreadable != "":
		return req, Prereq(roles.WrongInput, "%s: %v", j.Unreadable, err)
	}
	return req, ErrUnreadable
}

// CheckOrigin returns an error if req came over the remote API although only root on the master may
// submit the operation.
func (j *Job[R]) CheckOrigin(req R, o opcode.Options) error {
	switch {
	case !o.RAPI || j.OverRAPI:
		return nil
	case j.Refuse != nil:
		return j.Refuse(req)
	}
	return Prereq(roles.WrongState, "Only root on the master can submit %s", j.ID)
}
