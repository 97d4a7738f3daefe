// Package hostkeys notifies the master when the host keys or the port of this machine's sshd differ
// from the roster, so that the other nodes can update their SSH files.
//
// The node sends a statement, which lists its host keys and port and is signed with the key of its
// certificate. For a regular node, the master updates the roster at once. For a master candidate, an
// administrator has to confirm the new host keys.
package hostkeys
