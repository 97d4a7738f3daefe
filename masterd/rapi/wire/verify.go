package wire

// Verify holds the parameters of the operation that verifies the cluster.
type Verify struct {
	ErrorCodes   bool     `json:"error_codes"`
	IgnoreErrors []string `json:"ignore_errors"`
	Verbose      bool     `json:"verbose"`
	AllPairs     bool     `json:"all_pairs,omitempty"` // test allowed and forbidden access for all pairs of nodes, not a sample
	Remedies     bool     `json:"remedies,omitempty"`  // show a remedy after each finding
	Repair       bool     `json:"repair,omitempty"`    // repair what can be repaired safely
	DryRun       bool     `json:"dry_run,omitempty"`   // only say what would be repaired

	// FailingLogins makes the verify job also attempt forbidden SSH logins between nodes, to check that
	// these logins fail.
	FailingLogins bool `json:"failing_logins,omitempty"`
}
