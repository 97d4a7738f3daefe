package wire

import "rolekey/internal/grants"

// AuthorityStatus says how the root of an authority is replaced, and how far that is.
type AuthorityStatus struct {
	Name     string           `json:"name"`
	Renew    grants.RenewMode `json:"renew"`    // as set, or else the default
	Rotation *grants.Rotation `json:"rotation"` // null: none is under way
	Overdue  bool             `json:"overdue"`  // the rotation has waited for a day
}
