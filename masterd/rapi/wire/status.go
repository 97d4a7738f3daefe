package wire

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/readiness"
)

// Status is the answer to GET /2/status: the verdict of the status page.
type Status struct {
	Level      finding.Severity `json:"level"`
	Headline   string           `json:"headline"`
	Findings   finding.List     `json:"findings"` // one for each cause, the most urgent first
	Cluster    cluster.Name     `json:"cluster,omitempty"`
	Master     cluster.Name     `json:"master,omitempty"`
	Nodes      int              `json:"nodes,omitempty"`
	Candidates int              `json:"candidates,omitempty"` // including the master
	Healthy    int              `json:"healthy"`              // nodes
	Remaining  *int             `json:"remaining"`            // entries of the list of remaining access; null: not known
	Verified   time.Time        `json:"last_verify,omitzero"` // zero: no such job is stored
	// NotChecked has the checks that gave no answer, so that Remaining may be too low. It has no part in Level.
	NotChecked finding.List `json:"not_checked,omitempty"`
	// NotSearched has the reasons and remedies for NotChecked. Releases up to 0.7.0 omit it.
	NotSearched finding.List `json:"not_searched,omitempty"`
	// Services is zero if no grant names a unit. Unconfirmed and stopped services have no part in Level.
	Services grants.ServiceCounts `json:"services,omitzero"`
	// Readiness has no part in Level. It is nil unless a master of release 0.5.0 or later has answered.
	Readiness *readiness.Report `json:"readiness,omitempty"`
}
