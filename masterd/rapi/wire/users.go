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

	// Expired is true if the user is refused because the access of the person with its name has expired.
	Expired bool `json:"expired,omitempty"`

	SetBy   string `json:"set_by,omitempty"`  // the person who last set the password; empty if unknown
	Exposed bool   `json:"exposed,omitempty"` // the access of SetBy has ended, has expired or is suspended
}

// UserSet is the body of a request to add or change a user of the remote API. Hash is the password
// hash, as computed by rapiusers.HashPassword or rapiusers.Line.HashPassword.
type UserSet struct {
	Permission cluster.Permission `json:"permission"`
	Hash       []byte             `json:"hash,omitempty"` // if empty, the password is unchanged

	// Password is the password or HA1 hash from which Hash was computed. Commands send it only for a
	// user that is Exposed, so that the master can tell whether the password is new. It is not stored.
	Password []byte `json:"password,omitempty"`
}

// CanceledJobs lists the waiting jobs that were canceled because their submitter lost access.
type CanceledJobs struct {
	IDs []int64 `json:"canceled_jobs"`

	// Revoked is set if a removed administrator held service certificates that were issued under
	// grants.
	Revoked *PeopleRevoked `json:"revoked,omitempty"`

	// Tokens names the nodes whose join tokens were revoked because their author lost access.
	Tokens []cluster.Name `json:"revoked_tokens,omitempty"`
}
