package remaining

import "rolekey/internal/finding"

// The findings that say what the list rests on. They leave nothing open.
const (
	CodeReceipt     finding.Code = "receipt"      // what the nodes have done about removed keys
	CodeNotSearched finding.Code = "not-searched" // an sshd that was not asked, or files that were not read
)
