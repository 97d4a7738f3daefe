// Package enroll turns a machine into a node of a cluster. It bootstraps a new cluster (Init), joins an
// existing one (Join), or restores a cluster from a backup (Restore). Erase removes the state that
// these operations have written to disk.
//
// Each operation prepares its files in a temporary directory, and commits by renaming that directory to
// the node directory. After a crash at any point, running the same command again completes the
// operation with the same keys.
//
// A join token contains the hash of a map. A joining node trusts only that map, and what can be
// verified starting from it.
//
// Of noded's other packages, this package imports only noded/identity.
package enroll
