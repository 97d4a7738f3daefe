// Package candmap defines the candidate map, the signed list of the nodes that may act as root on the
// cluster, and decides which map a node accepts. It also defines the roster (the list of all nodes,
// which the map refers to by hash), the beacon (a signed statement that a map is still current) and the
// lease (how long a node trusts the map without a new beacon).
//
// The package guarantees that a map is accepted only if it
//
//   - is signed by the voters that the receiver already trusts,
//   - is strictly newer than the map in force, and
//   - is the canonical encoding of a valid map.
//
// A payload is parsed as a map only after its signatures have been verified. A newer map is enforced
// without waiting for the disk.
//
// The package uses these terms:
//
//   - The signing authority is the set of keys that may sign the next map: the voters' signing keys
//     and the recovery keys.
//   - The chain is a node's history of maps. It lets other nodes catch up with changes of the
//     signing authority.
//   - A fork is a pair of validly signed documents that contradict each other about one map version.
//   - A verified time is the timestamp of a map or beacon whose signatures have been verified.
//   - The learned time is the node's estimate of the voters' current time. It is computed from
//     verified times and the boot clock, so it does not depend on the node's wall clock.
//   - A Doubt restricts what a node accepts after it has been out of contact for longer than a lease.
//
// Envelopes follow DSSE v1 (https://github.com/secure-systems-lab/dsse), signatures are Ed25519 (RFC
// 8032), and the signing authority changes by the rule of TUF's root role: both the old and the new
// keys sign. candmap/README.rst specifies the formats; testdata has test vectors.
//
// Documents, Verified, Roster, View and Lease are immutable values and safe for concurrent use. All
// methods of Keeper are safe for concurrent use, too. Only FileStore and SystemClocks, which the caller
// passes to a Keeper, do I/O or read a clock.
package candmap
