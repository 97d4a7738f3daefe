package remaining

import "rolekey/internal/finding"

// The findings that say what the list rests on. They leave nothing open.
const (
	CodeReceipt     finding.Code = "receipt"      // what the nodes have done about removed keys
	CodeNotSearched finding.Code = "not-searched" // an sshd that was not asked, or files that were not read
	CodeNotChecked  finding.Code = "not-checked"  // a check after a node's loss of role that did not run
	// CodeSummary says in one line what remains of a node's access, and what was not checked.
	CodeSummary finding.Code = "access-summary"
)
