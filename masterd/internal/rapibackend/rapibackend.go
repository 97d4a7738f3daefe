// Package rapibackend declares optional interfaces that a rapi.Backend may implement and that are not
// part of the public Go API. The remote API works without them, so a missing method would go unnoticed.
// The daemon therefore asserts at compile time that it implements them.
package rapibackend

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/internal/stall"
)

// OfficeChecker is a backend that can check whether this node is the working master, and may query
// other nodes to explain why there is no master.
type OfficeChecker interface {
	CheckOffice(ctx context.Context) error
}

// StallFinder is a backend that can detect a stall, in which the cluster cannot commit changes although
// a majority of its voters answers.
type StallFinder interface {
	// FindStall returns a report if the cluster has stopped committing changes, and nil otherwise. It
	// does not contact any node.
	FindStall() *stall.Report
}

// MachineKeyFinder is a backend that can find out which nodes hold which of the root account's default
// SSH keys.
type MachineKeyFinder interface {
	// FindMachineKeys maps the fingerprint of each of root's default SSH keys to the current and
	// removed nodes that hold the key.
	FindMachineKeys(ctx context.Context) (map[string][]cluster.Name, error)
}
