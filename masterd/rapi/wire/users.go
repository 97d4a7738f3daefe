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

	// Suspended is true if a cluster recovery brought the user's revoked access back. The user is
	// refused until the administrator confirms the access.
	Suspended bool `json:"suspended,omitempty"`
}

// UserSet is the body of a request to add or change a user of the remote API. Hash is the password
// hash, as computed by rapi.HashPassword or rapi.HashHA1.
type UserSet struct {
	Permission cluster.Permission `json:"permission"`
	Hash       []byte             `json:"hash,omitempty"` // if empty, the password is unchanged
}

// CanceledJobs lists the waiting jobs that were canceled because their submitter lost access.
type CanceledJobs struct {
	IDs []int64 `json:"canceled_jobs"`

	// Revoked is set if a removed administrator held service certificates that were issued under
	// grants.
	Revoked *PeopleRevoked `json:"revoked,omitempty"`
}
