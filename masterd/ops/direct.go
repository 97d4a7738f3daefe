package ops

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Direct declares an operation that commits one raft command with a body of type C, without a job. It
// runs no hook and does not wait in the queue. The body is never stored in a job, where readers could
// see it, so it may contain a secret.
type Direct[C any] struct{ Info }

// declareDirect registers an operation that runs without a job, and returns i with the trait WithoutJob
// added.
func declareDirect(i Info) Info {
	if !i.OverRAPI && i.Forbidden == nil {
		panic("ops: " + i.ID + " has no job that could fail, and no answer to a remote caller")
	}
	i.Traits |= WithoutJob
	addToTable(i)
	return i
}

// declareCommand registers an operation that commits a command without a job. r supplies the kind of
// the command and its audit log entry.
func declareCommand[C any](r record[C], i Info) *Direct[C] {
	return &Direct[C]{declareDirect(r.attachTo(i))}
}

// Command is a change of the replicated state that is ready to commit. It can be created only by
// Direct.MakeCommand.
type Command struct {
	op   Info
	body any
}

// MakeCommand returns a Command for this operation with the given body.
func (d *Direct[C]) MakeCommand(body C) Command { return Command{d.Info, body} }

// Op returns the declaration of the operation that created the command.
func (c Command) Op() Info { return c.op }

// Kind returns the kind under which the command is stored in the raft log.
func (c Command) Kind() string { return c.op.Kind }

// Body returns the payload of the command for the raft log.
func (c Command) Body() any { return c.body }

// Simulate returns the state that applying the command to s would produce, or the error with which s
// would refuse it. It commits nothing.
func (c Command) Simulate(s *state.State, now time.Time) (*state.State, error) {
	return SimulateCommand(s, c.op.Kind, c.body, now)
}

// SimulateCommand is like [Command.Simulate], but accepts the kind and body of any raft command.
func SimulateCommand(s *state.State, kind string, body any, now time.Time) (*state.State, error) {
	proposed, err := state.Propose(s, kind, body, state.Meta{Time: now})
	if err != nil {
		return nil, err
	}
	next, res := s.Apply(proposed, 0, s.MasterTerm)
	if res.Err != nil {
		return nil, res.Err
	}
	return next, nil
}

// describeLoginChange returns the Info for an operation that changes who may use the remote API. Such
// operations are forbidden to remote callers, who could otherwise use them to keep access after a
// revocation.
func describeLoginChange(id string) Info {
	return Info{ID: id, Needs: Needs{Permission: cluster.PermissionAdmin}, Forbidden: errLoginsForbidden}
}

// Operations that change who may use the remote API.
var (
	UserSet    = declareCommand(userRecord, describeLoginChange("USER_SET"))
	UserRemove = declareCommand(userRecord, describeLoginChange("USER_REMOVE"))

	AdminCertIssue = declareCommand(adminCertRecord, describeLoginChange("ADMIN_CERT_ISSUE"))

	RAPICertSet      = declareCommand(rapiCertRecord, describeLoginChange("RAPI_CERT_SET"))
	SuspendedConfirm = declareCommand(suspendedRecord, describeLoginChange("SUSPENDED_CONFIRM"))
)

// RemainingDismiss is the operation that dismisses entries from the list of remaining access.
var RemainingDismiss = declareCommand(dismissalRecord, Info{
	ID:        "REMAINING_DISMISS",
	Needs:     Needs{Permission: cluster.PermissionAdmin},
	Forbidden: forbid("remaining access is not dismissed over the remote API", "gnt-cluster remaining dismiss ID"),
})

// describeGrantsChange returns the Info for an operation that changes grants, secrets or files. Such
// operations are forbidden to remote callers, who could otherwise obtain secrets and certificates for
// any node.
func describeGrantsChange(id string) Info {
	return Info{
		ID:        id,
		Needs:     Needs{Permission: cluster.PermissionAdmin},
		Forbidden: forbid("grants, secrets and files are not changed over the remote API", "gnt-cluster grants, gnt-cluster secret, gnt-cluster file"),
	}
}

// Operations that change the grants, secrets and files of services. Except for RestartAllow, their
// commit is followed by a ClusterGrants job, which waits for the nodes.
var (
	GrantsApply      = declareCommand(grantsRecord, describeGrantsChange("GRANTS_APPLY"))
	GrantsConfirm    = declareCommand(confirmationRecord, describeGrantsChange("GRANTS_CONFIRM"))
	GrantValueSet    = declareCommand(valueRecord, describeGrantsChange("GRANT_VALUE_SET"))
	GrantValueRemove = declareCommand(valueRecord, describeGrantsChange("GRANT_VALUE_REMOVE"))
	GrantRenew       = declareCommand(renewalRecord, describeGrantsChange("GRANT_RENEW"))
	RestartAllow     = declareCommand(restartRecord, describeGrantsChange("RESTART_ALLOW"))
)

// PersonCertIssue is the operation that records a certificate issued to a person under a grant. The
// grant determines who may fetch a certificate, so read permission is enough.
var PersonCertIssue = declareCommand(personCertRecord, Info{
	ID:       "PERSON_CERT_ISSUE",
	Needs:    Needs{Permission: cluster.PermissionRead},
	OverRAPI: true,
})
