package wire

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
)

// Status is the response to GET /2/status. It holds the summary of the cluster's health that the status
// page shows.
type Status struct {
	Level      finding.Severity `json:"level"`
	Headline   string           `json:"headline"`
	Findings   finding.List     `json:"findings"` // one finding per cause, the most urgent first
	Cluster    cluster.Name     `json:"cluster,omitempty"`
	Master     cluster.Name     `json:"master,omitempty"`
	Nodes      int              `json:"nodes,omitempty"`
	Candidates int              `json:"candidates,omitempty"` // number of master candidates, including the master
	Healthy    int              `json:"healthy"`              // number of healthy nodes
	Remaining  *int             `json:"remaining"`            // number of reports of revoked access that may still work; null if unknown
	Verified   time.Time        `json:"last_verify,omitzero"` // time of the last verify job; zero if none is stored

	// NotChecked lists the checks that returned no result in the search for revoked access that still
	// works. If the list has entries, the count in Remaining may be too low. The entries do not affect
	// Level.
	NotChecked finding.List `json:"not_checked,omitempty"`

	// NotSearched explains why the checks in NotChecked returned no result, and how to fix that.
	NotSearched finding.List `json:"not_searched,omitempty"`

	// Services counts the services that use grants, by state. It is zero if no grant specifies a
	// systemd unit. Unconfirmed and stopped services do not affect Level.
	Services grants.ServiceCounts `json:"services,omitzero"`

	// Readiness reports how well the cluster is prepared for an emergency, and does not affect Level.
	// It is nil in the status that a command reports if no master answers.
	Readiness *readiness.Report `json:"readiness,omitempty"`
}
