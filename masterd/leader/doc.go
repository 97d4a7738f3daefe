// Package leader does the work of the elected master. A [Leader] commits changes, publishes the
// candidate maps that result from them, runs the jobs, and brings the nodes in line with the replicated
// state.
//
// # The path of a change
//
// [Leader.Change] takes a change through four stages:
//
//  1. Commit (commit.go). One raft entry holds the command and the exact map that it produces.
//  2. Sign (publish.go, signatures.go). The new map needs the signatures of a majority of the voters
//     in the published map, and of a majority of the voters in the new map.
//  3. Deliver (push.go). All nodes get the map in parallel. Each answer updates the node's [Contact].
//  4. Report (outcome.go, expiry.go). The [Outcome] lists the nodes that enforce the map. For the
//     other nodes, the leader computes until when they may trust an older map.
//
// After a revocation, the leader also asks the nodes, on behalf of the job, what access remains
// (remaining_query.go). Package masterd/access evaluates their answers.
//
// # Between changes
//
// Beacons renew the nodes' leases (beacon.go). The reconciler delivers the map to nodes that missed
// it, and maintains keys and certificates (reconcile.go). Another loop keeps raft's voters equal to
// the voters in the map (voters.go). Leader.runTerm starts these and the other background loops.
//
// # Older releases
//
// Below cluster.MinFeatureLevel the master is parked: it refuses changes and runs no jobs until it has
// raised the level (parked.go). A node whose release is older than that level gets maps, but its answers
// do not count (release.go).
//
// # Invariants
//
//   - A map is published only after it is committed. So a new leader finds in the log what its
//     predecessor left unpublished, and publishes those maps before it runs a job.
//   - A majority of the voters confirms the leader's clock before the leader timestamps a change,
//     because they would not sign a map that is dated in the future.
//   - A node is treated as enforcing a map only if it has confirmed that. An unresponsive or slow
//     node cannot block a change: deliveries have timeouts, and the node is reported instead.
//   - A Leader stops leading if it loses contact with a majority of the voters. If they answer
//     raft's heartbeats but cannot store entries, the Leader stays and its jobs wait (jobs.go).
//     No other voter could commit either, and the Leader's beacons keep the nodes' maps fresh.
//
// # Terms
//
//   - A node is given up when it has repeatedly failed or answered slowly. It still gets every map,
//     but publications normally do not wait for it.
//   - The signing authority of a map consists of the voters' signing keys and the recovery key.
//   - An overruled map is a map that a recovery of the cluster did not know about, and replaced.
//   - A proof is the check with which a job verifies that its revocation has left no access.
//   - Reported access is remaining access that a node has found and reported.
//   - A restart permit is the master's permission for one node to restart a service.
package leader
