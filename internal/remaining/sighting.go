package remaining

// LevelSightings is the lowest feature level at which the cluster state stores the remaining access
// that each machine has reported (see [Sighting]).
const LevelSightings = 11

// MaxSightings is the maximum number of [Sighting] records that are kept for one machine.
const MaxSightings = 64

// Sighting is remaining access that a node has reported and that no new candidate map can revoke, such
// as an authorized_keys line that Rolekey did not write. The master keeps a sighting until the same
// check runs again on that node and finds nothing.
type Sighting struct {
	// Key is the fingerprint of the SSH key concerned. It is empty if Reason is OtherSource or Unknown.
	// In a sighting, Unknown means a connection to another account whose key was not identified.
	Key        string     `json:"key,omitempty"`
	Reason     Reason     `json:"reason"`
	Credential Credential `json:"credential"`
	Severity   Severity   `json:"severity,omitempty"` // if empty, the severity depends on whether the node is offline
	Account    string     `json:"account,omitempty"`  // affected account; empty for root
	Cause      string     `json:"cause,omitempty"`    // ID by which the session or key source can be dismissed
	Expires    int64      `json:"expires,omitempty"`  // expiry-time option of the authorized_keys line, in Unix seconds
	Detail     string     `json:"detail,omitempty"`
}

// Matches reports whether s and other describe the same access. It ignores Detail, whose wording may
// change between reports.
func (s Sighting) Matches(other Sighting) bool {
	other.Detail = s.Detail
	return s == other
}
