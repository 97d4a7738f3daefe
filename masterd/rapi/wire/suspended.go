package wire

import "rolekey/cluster"

// Suspended says what a recovery gave back, as far as that is known.
type Suspended struct {
	Entries []ReturnedAccess `json:"entries"`
	Unheard []string         `json:"unheard"` // nodes that may hold a map which the recovery did not know
	// UnknownFiles has the nodes that may have files of grants which the recovered state does not know.
	UnknownFiles []string `json:"unknown_files,omitempty"`
	// Recorded is false if the last recovery took place below feature level 7. Then only verify
	// and the list of remaining access say what came back.
	Recorded bool `json:"recorded"`
}

// ReturnedAccess is access that a map had revoked which a recovery did not know.
type ReturnedAccess struct {
	Holder    string          `json:"holder"` // person, rapi-user, node or cluster
	Name      string          `json:"name"`
	Kind      string          `json:"kind"`
	Suspended bool            `json:"suspended"` // false: it is in force
	Map       cluster.Version `json:"map"`
	Detail    string          `json:"detail"`
	Revoke    string          `json:"revoke"`  // the command that revokes it again
	Confirm   string          `json:"confirm"` // the command that keeps it
}

// SuspendedConfirm is the body of a request that confirms what came back of one holder.
type SuspendedConfirm struct {
	Name string `json:"name"` // NAME, or HOLDER:NAME
}
