package wire

import "rolekey/cluster"

// Suspended lists the known cases in which recovering the cluster from older data brought revoked
// access back.
type Suspended struct {
	Entries []ReturnedAccess `json:"entries"`
	Unheard []string         `json:"unheard"` // nodes that may hold a newer map than the cluster was recovered from

	// UnknownFiles lists the nodes that may hold files of unknown grants. Such grants are missing from
	// the data from which the cluster was recovered.
	UnknownFiles []string `json:"unknown_files,omitempty"`

	// Recorded is false if the last cluster recovery took place below feature level 7. If such a
	// recovery brought revoked access back, only "gnt-cluster verify" and the Remaining list report
	// that access.
	Recorded bool `json:"recorded"`
}

// ReturnedAccess describes revoked access that a cluster recovery brought back. The recovery started
// from data that lacked the map with the revocation.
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
