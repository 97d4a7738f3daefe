// Package masterd is the master daemon. It idles until this node is a master candidate. It then takes
// part in raft and signs maps and beacons, and while it is raft's leader it acts as the cluster's
// master.
//
// The leader commits every change as one raft entry, which holds the intended change and the exact
// candidate map that results from it. It collects signatures from a majority of the voters and
// publishes the map to all nodes. For as long as it leads, it keeps bringing the nodes in line with the
// committed state.
//
// Guarantees:
//   - A map is published only after it is committed.
//   - A voter signs a map only if its own log yields the same bytes, and never signs two
//     maps of one version.
//   - A leader stops leading if it loses contact with a majority of the voters, or if its own disk
//     fails or hangs. If the other voters answer but cannot store the log, the master stays and
//     reports a stall, because no other voter could commit either.
//   - Any master can complete the work that an earlier master has begun.
//
// A candidate's copy of the state is "confirmed" if it is known to be up to date (replica.go). A
// "stall" is a lasting condition in which the cluster cannot commit or sign changes (stall.go). A
// "reverted" disk is one that was restored to an older state (reverted.go).
//
// This package connects the packages below it; docs/architecture.rst gives an overview. A Daemon can be
// run only once. Its methods may be called concurrently.
package masterd
