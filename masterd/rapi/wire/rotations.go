package wire

import "rolekey/internal/grants"

// AuthorityStatus reports how the root certificate of a service CA is renewed, and the progress of any
// current rotation.
type AuthorityStatus struct {
	Name     string           `json:"name"`
	Renew    grants.RenewMode `json:"renew"`    // the configured renewal mode, or the default
	Rotation *grants.Rotation `json:"rotation"` // null if no rotation is in progress
	Overdue  bool             `json:"overdue"`  // true if the rotation has been waiting for a day
}
