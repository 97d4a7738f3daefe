// Package masterd is the master daemon. It idles until this node is a master candidate.
// Then it takes part in raft and signs maps and beacons, and while it leads it is the
// cluster's master.
//
// The leader commits every change as one raft entry, which holds the intent and the
// exact candidate map that follows from it. It collects signatures from a majority of
// the voters and publishes the map to all nodes. Then it makes the nodes match the
// intent, for as long as it leads.
//
// Guarantees:
//   - A map is published only after it is committed.
//   - A voter signs a map only if its own log yields the same bytes, and never signs two
//     maps of one version.
//   - A leader that cannot commit stops leading.
//   - What one master has begun, another one can complete.
//
// This package connects the packages below it; docs/architecture.rst groups them. Run a
// Daemon once. Its methods may be called concurrently.
package masterd
