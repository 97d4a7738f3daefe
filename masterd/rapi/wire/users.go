package wire

import (
	"time"

	"rolekey/cluster"
)

// User is a user of the remote API.
type User struct {
	Name       string             `json:"name"`
	Permission cluster.Permission `json:"permission"`
	Changed    time.Time          `json:"changed"`
	Suspended  bool               `json:"suspended,omitempty"` // refused since a recovery, until root confirms the user
}

// UserSet is the body of a request to add or change a user. Hash is of the
// password, as rapi.HashPassword or rapi.HashHA1 makes it.
type UserSet struct {
	Permission cluster.Permission `json:"permission"`
	Hash       []byte             `json:"hash,omitempty"` // empty: the password stays
}

// CanceledJobs names the waiting jobs that were canceled because their submitter lost access.
type CanceledJobs struct {
	IDs []int64 `json:"canceled_jobs"`
	// Revoked is set if a removed administrator had certificates of grants.
	Revoked *PeopleRevoked `json:"revoked,omitempty"`
}
