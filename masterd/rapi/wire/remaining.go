package wire

import (
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
)

// Remaining is the list of remaining access.
type Remaining struct {
	Remaining remaining.List `json:"remaining"`
	// Findings are the entries, grouped by cause. Masters up to 0.3.0 send none.
	Findings finding.List `json:"findings"`
}

// RemainingDismiss names entries of the remaining access.
type RemainingDismiss struct {
	IDs []string `json:"ids"`
}

// RemainingDismissed lists the entries that were dismissed, or would be in a dry run.
type RemainingDismissed struct {
	Dismissed remaining.List `json:"dismissed"`
}
