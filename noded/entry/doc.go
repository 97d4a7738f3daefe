// Package entry turns a machine into a node of a cluster. It bootstraps a new cluster (Init), joins an
// existing one (Join), or restores a cluster from a backup (Restore). Erase removes the state that
// these operations have written to disk.
//
// Each operation prepares its files in a temporary directory, and commits by renaming that directory to
// the node directory. After a crash at any point, running the same command again completes the
// operation with the same keys. A joining node trusts only the map whose hash is in its join token, and
// what can be verified starting from that map.
//
// The only other package of noded that it imports is identity.
package entry
