package remaining

// LevelSightings is the feature level from which the state has the sightings of each machine.
const LevelSightings = 11

// MaxSightings limits the sightings of one machine.
const MaxSightings = 64

// Sighting is access that a node has reported, and that no map can end: a line that Rolekey did not
// write, for example. The master keeps it until the same check has run on that node and found nothing.
type Sighting struct {
	// Key is a fingerprint. It is empty for the reason OtherSource, and for Unknown, which stands for an
	// unidentified connection to another account.
	Key        string     `json:"key,omitempty"`
	Reason     Reason     `json:"reason"`
	Credential Credential `json:"credential"`
	Severity   Severity   `json:"severity,omitempty"` // empty: it depends on whether the node is offline
	Account    string     `json:"account,omitempty"`  // unless it is root
	Cause      string     `json:"cause,omitempty"`    // the ID of the session or source, for its dismissal
	Expires    int64      `json:"expires,omitempty"`  // a line's own expiry-time, in Unix seconds
	Detail     string     `json:"detail,omitempty"`
}

// Matches reports whether two sightings are about the same access. Its description may have changed.
func (s Sighting) Matches(other Sighting) bool {
	other.Detail = s.Detail
	return s == other
}
