package opcode

// Closing has the members of ClusterAdmin that close what the revocation of a person's SSH
// keys leaves open.
type Closing struct {
	UnmanagedToo  bool `json:"unmanaged_too,omitempty"`
	KillProcesses bool `json:"kill_processes,omitempty"`
}

// The names of these members as options of commands and as parameters of RAPI.
const (
	UnmanagedToo  = "unmanaged-too"
	KillProcesses = "kill-processes"
)

// The result of an operation is a list of pairs of a kind and a value. These kinds tell more
// than what has changed.
const (
	// ResultIncomplete names a node on which a part of the operation is not done, and which the
	// job does not list as unreachable. A renewal also names those who may know its keys: see
	// IncompletePerson. Commands exit with 3.
	ResultIncomplete = "incomplete"
	// ResultNotLocked names a candidate whose disk does not follow a change of the locks.
	// Commands exit with 3.
	ResultNotLocked = "not_locked"
	// ResultRotationWaits describes the rotation of an authority for services that a renewal has
	// left unfinished. Commands exit with 3.
	ResultRotationWaits = "rotation_waits"
	// ResultOption names an option that the master has carried out. A master of an earlier
	// release ignores the members of Closing.
	ResultOption = "option"

	// ResultJobCanceled has the ID of a job that the operation canceled, or would in a dry run.
	ResultJobCanceled = "job_canceled"

	// ResultLastLogin says that a person could log in to the master before the change, and none can
	// afterwards. ResultLastRecipient says the same of recipient keys. Their value is True.
	ResultLastLogin     = "last_login"
	ResultLastRecipient = "last_recipient"

	// ResultScope has a wire.Scope in JSON, if the person has a scope afterwards.
	ResultScope = "scope"

	// ResultPeopleChanged has the number of people whom ClusterAdminApply adds, changes or removes.
	ResultPeopleChanged = "people_changed"

	ResultLineDisabled   = "line_disabled"
	ResultLineSkipped    = "line_skipped"
	ResultProcessesEnded = "processes_ended"
	ResultNotShown       = "not_shown" // the number of such pairs for which the result has no room
)

// IncompletePerson begins a value of ResultIncomplete that is no node. The name of a person follows.
//
// Deprecated: Use the subjects of the job's findings.
const IncompletePerson = "person "

// LostFilesMark begins the line of a job's log about a node that destroys files of grants which a
// recovery did not know. The name of the node follows.
//
// Deprecated: Use the codes of the job's findings.
const LostFilesMark = " - WARNING: With this change, node "
