package opcode

// Closing holds the options of ClusterAdmin that remove the access left after a person's SSH keys are
// revoked: key lines that Rolekey did not write, and processes that are still running.
type Closing struct {
	UnmanagedToo  bool `json:"unmanaged_too,omitempty"`
	KillProcesses bool `json:"kill_processes,omitempty"`
}

// The names of Closing's fields as command-line options and as parameters of the remote API.
const (
	UnmanagedToo  = "unmanaged-too"
	KillProcesses = "kill-processes"
)

// The result of an operation is a list of (kind, value) pairs. The following kinds give further
// information, beyond which values the operation has changed.
const (
	// ResultIncomplete has as its value a node on which part of the operation was not done. Nodes that
	// the job lists as unreachable are left out. A key renewal also uses this kind for people who may
	// know the new keys; see IncompletePerson. This result makes commands exit with status 3.
	ResultIncomplete = "incomplete"
	// ResultNotLocked has as its value a candidate that has not applied a change of autolock to its
	// disk. It makes commands exit with status 3.
	ResultNotLocked = "not_locked"
	// ResultRotationWaits describes a rotation of a service CA that a renewal has left unfinished. It
	// makes commands exit with status 3.
	ResultRotationWaits = "rotation_waits"
	// ResultOption has as its value an option in Closing that the master has carried out.
	ResultOption = "option"

	// ResultJobCanceled has as its value the ID of a job that the operation canceled, or in a dry run
	// would have canceled.
	ResultJobCanceled = "job_canceled"

	// ResultLastLogin means that some person could log in to the master before the change, and nobody
	// can afterwards. ResultLastRecipient means that the change removed the last recipient key. The
	// value of both is "True".
	ResultLastLogin     = "last_login"
	ResultLastRecipient = "last_recipient"

	// ResultScope has as its value a wire.Scope in JSON. It is present if the person's access is
	// limited to a set of nodes after the change.
	ResultScope = "scope"

	// ResultPeopleChanged has as its value the number of people that ClusterAdminApply adds, changes or
	// removes.
	ResultPeopleChanged = "people_changed"

	ResultLineDisabled   = "line_disabled"
	ResultLineSkipped    = "line_skipped"
	ResultProcessesEnded = "processes_ended"
	ResultNotShown       = "not_shown" // number of line and process entries omitted to keep the result small
)
