// Package sshfiles keeps the SSH files of this machine in line with the cluster's map and roster, and
// ends the sessions of the keys that it removes.
//
// These files are authorized_keys, through which sshd admits the candidates and administrators, and the
// files that the ssh client needs to reach other nodes: known_hosts and a drop-in for ssh_config. The
// cluster's lines form one block between two marker lines. Other programs may write these files, too.
// The lines that those programs add are called unmanaged lines, and are left alone. Changes to the
// cluster's lines are undone, counted and reported. The package also lists the keys in unmanaged lines.
// On request, it comments out such a line if a map has revoked the key.
//
// [Files.Authorize] decides which keys belong in which files. Package sshkeys edits each file, and
// the [Reconciler] decides when to do so.
//
// # Key files
//
// The targets are the key files that are chosen from sshd's current configuration. An earlier file is
// any other file that has or had the cluster's block. A running sshd may still read an earlier file, so
// the block there gets every update. The block is removed once sshd is known not to need the file
// (put.go).
//
// Kept lines are administrators' lines that remain after the machine has left a cluster, so that the
// administrators are not locked out (leave.go).
//
// # What must hold
//
//   - An unrelated failure does not prevent a revocation. An invalid entry is left out. A file that
//     cannot be written does not stop the others. If sshd's settings cannot be read, the block is
//     written to the files that are known to have it.
//   - While the map is stale, keys expire at most one lease after the map was last confirmed
//     (expiry.go).
//   - After a restart, no key is added to readable files until the map is fresh. The stored map may be
//     older than the one that was enforced, and would bring a revoked key back (unheard.go).
package sshfiles
