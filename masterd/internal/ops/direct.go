package ops

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Direct declares an operation that commits one command of type C without a job. It runs no hook
// and does not wait in the queue. It cannot be encoded as a job, so C may contain a secret.
type Direct[C any] struct{ Info }

// declareDirect adds an operation without a job to the table.
func declareDirect(i Info) Info {
	if !i.OverRAPI && i.Forbidden == nil {
		panic("ops: " + i.ID + " has no job that could fail, and no answer to a remote caller")
	}
	i.Traits |= WithoutJob
	addToTable(i)
	return i
}

// declareCommand adds an operation that commits the command of a record.
func declareCommand[C any](r record[C], i Info) *Direct[C] {
	return &Direct[C]{declareDirect(r.attachTo(i))}
}

// Command is a change of the replicated state. Only a declaration makes one.
type Command struct {
	op   Info
	body any
}

// MakeCommand returns the command of this operation.
func (d *Direct[C]) MakeCommand(body C) Command { return Command{d.Info, body} }

// Op returns the declaration that made the command.
func (c Command) Op() Info { return c.op }

// Kind returns the kind of the command in the log.
func (c Command) Kind() string { return c.op.Kind }

// Body returns the body of the command in the log.
func (c Command) Body() any { return c.body }

// Simulate returns the state as the command would leave it, or the state's refusal.
func (c Command) Simulate(s *state.State, now time.Time) (*state.State, error) {
	return SimulateCommand(s, c.op.Kind, c.body, now)
}

// SimulateCommand is [Command.Simulate] for a command of any kind.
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

// describeLoginChange declares a change of who may use the API. With one, a remote caller could
// keep access that was withdrawn.
func describeLoginChange(id string) Info {
	return Info{ID: id, Needs: Needs{state.LevelRAPI, cluster.PermissionAdmin}, Forbidden: errLoginsForbidden}
}

// Changes of who may use the remote API.
var (
	UserSet    = declareCommand(userRecord, describeLoginChange("USER_SET"))
	UserRemove = declareCommand(userRecord, describeLoginChange("USER_REMOVE"))

	AdminCertIssue = declareCommand(adminCertRecord, describeLoginChange("ADMIN_CERT_ISSUE"))
	// AdminCertRemove removes a person below state.LevelPeople, where there is no ClusterAdmin.
	AdminCertRemove = declareCommand(adminCertRecord, describeLoginChange("ADMIN_CERT_REMOVE"))

	RAPICertSet      = declareCommand(rapiCertRecord, describeLoginChange("RAPI_CERT_SET"))
	SuspendedConfirm = declareCommand(suspendedRecord, describeLoginChange("SUSPENDED_CONFIRM"))
)

// RemainingDismiss takes entries off the list of remaining access.
var RemainingDismiss = declareCommand(dismissalRecord, Info{
	ID:        "REMAINING_DISMISS",
	Needs:     Needs{state.LevelRAPI, cluster.PermissionAdmin},
	Forbidden: forbid("remaining access is not dismissed over the remote API", "gnt-cluster remaining dismiss ID"),
})

// describeGrantsChange declares a change of what services get. With one, a remote caller could get
// secrets and certificates for any node.
func describeGrantsChange(id string, level int) Info {
	return Info{
		ID:        id,
		Needs:     Needs{level, cluster.PermissionAdmin},
		Forbidden: forbid("grants, secrets and files are not changed over the remote API", "gnt-cluster grants, gnt-cluster secret, gnt-cluster file"),
	}
}

// Changes of what services get. ClusterGrants follows the commit of all but RestartAllow.
var (
	GrantsApply      = declareCommand(grantsRecord, describeGrantsChange("GRANTS_APPLY", state.LevelGrants))
	GrantsConfirm    = declareCommand(confirmationRecord, describeGrantsChange("GRANTS_CONFIRM", state.LevelGrants))
	GrantValueSet    = declareCommand(valueRecord, describeGrantsChange("GRANT_VALUE_SET", state.LevelGrants))
	GrantValueRemove = declareCommand(valueRecord, describeGrantsChange("GRANT_VALUE_REMOVE", state.LevelGrants))
	GrantRenew       = declareCommand(renewalRecord, describeGrantsChange("GRANT_RENEW", state.LevelEvidence))
	RestartAllow     = declareCommand(restartRecord, describeGrantsChange("RESTART_ALLOW", state.LevelServices))
)

// PersonCertIssue records a certificate that a person fetches. The grant decides who may, so the
// lowest permission is enough.
var PersonCertIssue = declareCommand(personCertRecord, Info{
	ID:       "PERSON_CERT_ISSUE",
	Needs:    Needs{state.LevelServices, cluster.PermissionRead},
	OverRAPI: true,
})
