package wire

import (
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
)

// AuditEvents is the answer to GET /2/audit/events: the events of all nodes, merged by time.
type AuditEvents struct {
	Events []AuditLine `json:"events"`

	// Findings names the nodes that could not be asked, the gaps in the logs, and a reached limit.
	Findings finding.List `json:"findings"`
}

// AuditAccess is the answer to GET /2/audit/access: who could log in as root on one day.
type AuditAccess struct {
	Nodes []auditsearch.Access `json:"nodes"` // the nodes that answered, sorted by name

	// Findings names the nodes that could not be asked, and the gaps in the logs.
	Findings finding.List `json:"findings"`
}
