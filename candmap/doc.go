// Package candmap holds the candidate map, the signed list of the nodes that may act as
// root on the cluster, and decides which map a node accepts. It also holds the roster
// (all nodes, addressed by hash), the beacon (a signed statement that a map is still
// current) and the lease (how long a node trusts the map without a new beacon).
//
// The package guarantees that a map is accepted only if it
//
//   - is signed by the voters that the receiver already trusts,
//   - is strictly newer than the map in force, and
//   - is the canonical encoding of a valid map.
//
// A payload is parsed as a map only after its signatures verified. A newer map is
// enforced without waiting for the disk.
//
// Envelopes follow DSSE v1 (https://github.com/secure-systems-lab/dsse), signatures are
// Ed25519 (RFC 8032), and the authority changes by the rule of TUF's root role.
// candmap/README.rst specifies the formats; testdata has test vectors.
//
// Documents, Verified, Roster, View and Lease are immutable values and safe for
// concurrent use. All methods of Keeper are safe for concurrent use, too. Only FileStore
// and SystemClocks, which a Keeper is given, do I/O or read a clock.
package candmap
