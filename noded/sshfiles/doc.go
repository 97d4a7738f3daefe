// Package sshfiles makes the SSH files of this machine follow the cluster's map and roster.
//
// These are authorized_keys, through which sshd lets the candidates in, and the files by
// which ssh reaches the other nodes: known_hosts and a drop-in of ssh_config. Other programs
// may write these files, too: their own lines stay as they are, and changes of the cluster's
// lines are undone, counted, and reported. The package also lists the keys in lines of others,
// and comments them out on request if a map has revoked them.
//
// [Files.Authorize] decides which keys belong in which files. Package sshkeys edits each file, and
// package upkeep decides when.
//
// # Key files
//
// The targets are the key files that are chosen from sshd's configuration. An earlier file is any
// other file that has or had the cluster's block. A running sshd may still read it, so it gets every
// update until sshd is known not to need it. Then the block is removed from it (put.go).
//
// # What must hold
//
//   - An unrelated failure does not prevent a revocation. An invalid entry is left out, a file that
//     cannot be written does not stop the others, and without sshd's settings the block goes to the
//     files that are known to have it.
//   - While the map is stale, keys expire at most one lease after its last confirmation (expiry.go).
//   - After a restart, no key is added to readable files until the map is fresh. The stored map may be
//     older than the one that was enforced, and would bring a revoked key back (unheard.go).
package sshfiles
