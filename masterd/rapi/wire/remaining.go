package wire

import (
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

// Remaining lists the remaining access: revoked credentials that may still work, and sessions and
// processes that were started with them.
type Remaining struct {
	Remaining remaining.List `json:"remaining"`

	// Findings holds the entries of Remaining, grouped by cause.
	Findings finding.List `json:"findings"`
}

// RemainingDismiss is the body of a request to dismiss entries from Remaining, the list of revoked
// access that may still work.
type RemainingDismiss struct {
	IDs []string `json:"ids"`
}

// RemainingDismissed lists the entries that were dismissed, or would be in a dry run.
type RemainingDismissed struct {
	Dismissed remaining.List `json:"dismissed"`
}
