package remaining

// LevelReportedAccess is the lowest feature level at which the cluster state stores the remaining access
// that each machine has reported (see [ReportedAccess]).
const LevelReportedAccess = 11

// MaxReportedAccess is the maximum number of [ReportedAccess] records that are kept for one machine.
const MaxReportedAccess = 64

// ReportedAccess records a node's report that a revoked credential may still work. It covers only access that
// a new candidate map cannot end, such as an authorized_keys line that Rolekey did not write. The
// master keeps its record until the same check runs again on that node and finds nothing.
type ReportedAccess struct {
	// Key is the fingerprint of the SSH key concerned. It is empty if Reason is OtherSource or Unknown.
	// Here, Unknown means that an account other than root has a connection, and the key of that
	// connection was not identified.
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
func (s ReportedAccess) Matches(other ReportedAccess) bool {
	other.Detail = s.Detail
	return s == other
}
