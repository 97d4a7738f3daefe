// Package ops is the table of operations. It declares each one once: its request type, what
// it needs of the cluster and the caller, its hook, its place in the queue, and its line in the
// audit log.
//
// The remote API builds a job from a declaration, and package engine decodes the job with the
// same one. The packages below this one have the plans and steps.
package ops

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/losses"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Needs is what a request needs of the cluster and of its caller.
type Needs struct {
	Level      int                // feature level: a master of an older release would not know the request
	Permission cluster.Permission // of a caller of the remote API
}

// raise returns the higher of each need.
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

// Info is the part of a declaration that does not depend on the request type.
type Info struct {
	ID string
	Needs

	// OverRAPI allows callers other than root on the master.
	OverRAPI bool
	// ForGanetiSync allows "rolekey ganeti sync", whatever Permission and OverRAPI say.
	ForGanetiSync bool
	// Forbidden is the API's answer to another caller than root without OverRAPI. If it is nil, the job fails instead.
	Forbidden error
	// Denied is the API's answer to a caller who lacks a permission that Job.Raise adds; nil: a general one.
	Denied error
	// Revokes reports whether a request takes access away; nil: none does. The replicated state
	// orders the queue by opcode.Request.IsRevocation, which must agree.
	Revokes func(opcode.Request) bool

	Traits Trait

	// Kind is the command that a request commits, and Act its line in the audit log. They follow
	// from the job or the record, except for operations that commit nothing themselves.
	Kind string
	Act  audit.Act
}

// Trait is a set of properties by which the engine treats a job.
type Trait uint

const (
	// InForce means that success promises the result on all nodes, except those that the job names.
	// This also holds if the state needed no change: an earlier job may not have reached all nodes.
	InForce Trait = 1 << iota
	// ServicesFollow means the same for the services of the nodes alone. InForce includes it.
	ServicesFollow
	// CompletesLater means that no finding which the operation reports makes it incomplete, because the
	// master does the rest by itself. Nodes that have not confirmed the map still do.
	CompletesLater
	// FollowsChange means that the change is committed before the job is submitted.
	FollowsChange
	// RollsBack means that the job can be canceled after its commit.
	RollsBack
	// OnlyReportsAfterCommit means that the next revocation need not wait for the job's steps.
	OnlyReportsAfterCommit
	// Yields means that even the dry run of a revocation suspends the job.
	Yields
	// WithoutJob marks the operations of direct.go and calls.go.
	WithoutJob
	// ChangesNothing marks an operation that needs no line in the audit log.
	ChangesNothing
)

// Has reports whether the operation has any of the traits.
func (i Info) Has(t Trait) bool { return i.Traits&t != 0 }

// IsRevocation reports whether an encoded request takes access away.
func (i Info) IsRevocation(body json.RawMessage) bool {
	return i.Revokes != nil && i.Revokes(opcode.ParseRequest(body))
}

// Job declares an operation that runs as a job. The state keeps its request and shows it to
// every reader, so R must not contain a secret.
type Job[R any] struct {
	Info

	// Raise returns what a request needs beyond Info.Needs; nil: nothing.
	Raise func(R) Needs
	// Preview returns the state after a request, for losses.Compare; nil: no request takes access from
	// a person unless its form shows that. It returns s if the request would be refused.
	Preview func(s *state.State, req R, now time.Time) *state.State
	// About names the subject of a request in the job's summary; nil: the cluster.
	About func(R) string
	// Hook returns what the administrator's scripts are told; nil: none run. The node is as it
	// was before the change, or nil if the operation is about the cluster.
	Hook func(s *state.State, req R, n *state.Node) hooks.Op
	// Refuse words the failure of a job that came over RAPI and must not; nil: a general text.
	Refuse func(R) *roles.PrereqError
	// Unreadable begins the error for a request that cannot be decoded; "": a general text.
	Unreadable string
}

// table has all declared operations, by ID.
var table = map[string]Info{}

func addToTable(i Info) {
	if _, twice := table[i.ID]; twice || i.Level == 0 || i.Permission == "" {
		panic("ops: " + i.ID + " is declared twice, or without feature level or permission")
	}
	if i.Act == "" && !i.Has(ChangesNothing) {
		panic("ops: " + i.ID + " has no line in the audit log")
	}
	table[i.ID] = i
}

// declare adds a job to the table.
func declare[R any](j Job[R]) *Job[R] {
	j.Kind, j.Act = state.KindJobSubmit, audit.JobSubmitted
	addToTable(j.Info)
	return &j
}

// ListAll returns the declarations of all operations, sorted by ID.
func ListAll() []Info {
	return slices.SortedFunc(maps.Values(table), func(a, b Info) int { return cmp.Compare(a.ID, b.ID) })
}

// List returns the declarations of all jobs, sorted by ID.
func List() []Info {
	return slices.DeleteFunc(ListAll(), func(i Info) bool { return i.Has(WithoutJob) })
}

// Lookup returns the declaration of an encoded request; the zero Info if there is none.
func Lookup(body json.RawMessage) Info { return table[opcode.ID(body)] }

// HasTrait reports whether any operation of a job has any of the traits.
func HasTrait(j *state.Job, t Trait) bool {
	return slices.ContainsFunc(j.Ops, func(body json.RawMessage) bool { return Lookup(body).Has(t) })
}

// NeedsOf returns what a request with these options needs.
func (j *Job[R]) NeedsOf(req R, o opcode.Options) Needs {
	n := j.Needs
	if j.Raise != nil {
		n = n.raise(j.Raise(req))
	}
	switch {
	case o.NoRotate:
		return n.raise(Needs{Level: state.LevelSSH})
	case o.DryRun:
		return n.raise(Needs{Level: state.LevelSettings})
	}
	return n
}

// Encode returns the operation as a job stores it.
func (j *Job[R]) Encode(req R, o opcode.Options) (opcode.Op, error) {
	about := ""
	if j.About != nil {
		about = j.About(req)
	}
	return opcode.New(j.ID, about, req, o)
}

// EncodeFor is Encode for the state in which the job is submitted. It marks the operation as a revocation
// if anybody loses access by it.
func (j *Job[R]) EncodeFor(s *state.State, req R, o opcode.Options, now time.Time) (opcode.Op, error) {
	op, err := j.Encode(req, o)
	if err != nil || j.Preview == nil || j.IsRevocation(op.Body) {
		return op, err
	}
	o.Revokes = losses.Compare(s, j.Preview(s, req, now), now).Revokes()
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

// CheckOrigin returns an error if a request came over RAPI and must not.
func (j *Job[R]) CheckOrigin(req R, o opcode.Options) error {
	switch {
	case !o.RAPI || j.OverRAPI:
		return nil
	case j.Refuse != nil:
		return j.Refuse(req)
	}
	return Prereq(roles.WrongState, "Only root on the master can submit %s", j.ID)
}
