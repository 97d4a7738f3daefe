package wire

import "rolekey/cluster"

// Suspended lists the revoked access that is known to have come back when the cluster was recovered
// from older data.
type Suspended struct {
	Entries []ReturnedAccess `json:"entries"`
	Unheard []string         `json:"unheard"` // nodes that may hold a map that was missing from the recovered data

	// UnknownFiles lists the nodes that may hold files from grants that the recovered state has no
	// record of.
	UnknownFiles []string `json:"unknown_files,omitempty"`

	// Recorded is false if the last recovery took place below feature level 7. In that case the access
	// that came back is reported only by verify and in the list of remaining access.
	Recorded bool `json:"recorded"`
}

// ReturnedAccess describes revoked access that a cluster recovery brought back, because the map that
// revoked it was missing from the recovered data.
type ReturnedAccess struct {
	Holder    string          `json:"holder"` // kind of holder: person, rapi-user, node or cluster
	Name      string          `json:"name"`
	Kind      string          `json:"kind"`
	Suspended bool            `json:"suspended"` // true if the access is disabled, false if it works
	Map       cluster.Version `json:"map"`
	Detail    string          `json:"detail"`
	Revoke    string          `json:"revoke"`  // command that revokes the access again
	Confirm   string          `json:"confirm"` // command that confirms and keeps the access
}

// SuspendedConfirm is the body of a request to keep the access that a cluster recovery brought back for
// one holder, such as a person or a node.
type SuspendedConfirm struct {
	Name string `json:"name"` // NAME or HOLDER:NAME, where HOLDER is a kind such as "person"
}
