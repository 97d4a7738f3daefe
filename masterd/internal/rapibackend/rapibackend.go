// Package rapibackend has the optional interfaces of rapi.Backend that are no part of the released API.
// The remote API works without them, so the daemon checks at compile time that it implements them.
package rapibackend

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/internal/stall"
)

// OfficeChecker can find out why there is no master.
type OfficeChecker interface {
	CheckOffice(ctx context.Context) error
}

// StallFinder knows whether changes have stopped.
type StallFinder interface {
	// FindStall returns nil unless they have. It calls no node.
	FindStall() *stall.Report
}

// MachineKeyFinder knows which nodes have which default keys of root.
type MachineKeyFinder interface {
	// FindMachineKeys returns the names of present and removed nodes by fingerprint.
	FindMachineKeys(ctx context.Context) (map[string][]cluster.Name, error)
}
