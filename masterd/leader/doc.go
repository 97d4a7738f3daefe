// Package leader does the work of the elected master. A [Leader] commits changes, publishes the
// candidate maps that follow from them, runs the jobs, and makes the nodes match the state.
//
// # The path of a change
//
// [Leader.Change] takes a change through four stages:
//
//  1. Commit (commit.go). One raft entry holds the command and the exact map that it yields.
//  2. Sign (publish.go, signatures.go). The map needs a majority of the voters of the published map,
//     and a majority of its own voters.
//  3. Deliver (push.go). All nodes get the map in parallel. Each answer updates the node's [Contact].
//  4. Report (outcome.go, expiry.go). The [Outcome] says which nodes enforce the map. For the others,
//     the leader computes until when they may trust an older one.
//
// After a revocation, the job also has the leader ask the nodes what access remains
// (remaining_query.go). Package masterd/internal/access judges their answers.
//
// # Between changes
//
// Beacons renew the nodes' leases (beacon.go). The reconciler delivers the map to nodes that missed
// it, and maintains keys and certificates (reconcile.go). Raft's voters follow those of the map
// (voters.go). Leader.runTerm starts these loops and the others.
//
// # Invariants
//
//   - A map is published only after it is committed. So a new leader finds in the log what its
//     predecessor left unpublished, and publishes that before it runs a job.
//   - A majority of the voters confirms the leader's clock before it dates a change. They would not
//     sign a map that is dated in the future.
//   - A node counts as enforcing a map only if it has said so. One that is silent or slow cannot
//     block a change: deliveries have time limits, and the node is reported instead.
//   - A Leader that cannot commit stops leading.
package leader
