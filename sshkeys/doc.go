// Package sshkeys manages the SSH files on one node: the node's own key pair, Rolekey's marked blocks
// in root's authorized_keys and known_hosts, and the drop-in configuration file for ssh(1).
//
// A line is called foreign if it does not belong to this cluster under the rules below. A "person" is
// an administrator who logs in with a personal key.
//
// # Guarantees
//
// The numbers G5, G8 and G10 refer to docs/security.rst.
//
//   - Only the [Authorized] and [Person] entries that the caller passes are ever
//     authorized (G10). noded takes them from the verified candidate map. An
//     invalid entry is skipped and reported, and the others still take effect.
//   - A line that Rolekey did not write is never changed, reordered or lost
//     (G8). [Splice] implements the rules below as a pure function. The exceptions
//     are [File.CommentOut], which the administrator has to ask for, and the
//     underlying [File.Edit].
//   - A full disk does not keep a revoked key valid: when the file cannot be
//     replaced, [File.Apply] turns its revoked lines into comments in place.
//   - Rolekey locks nobody out: no file operation, and no crash before or after
//     one, removes a foreign line or a key that is still authorized. On a full
//     disk, a new key overwrites the line of a revoked key if it fits.
//   - The private key is created on the node, with mode 0600, in Rolekey's own
//     directory, and is destroyed when the node stops being a master candidate
//     (G5). Symbolic links are refused, never followed.
//
// # The block
//
// authorized_keys and known_hosts hold one block each:
//
//	# BEGIN ROLEKEY <cluster-uuid>
//	expiry-time="20300101000000Z" ssh-ed25519 AAAA… rolekey:person:<name>
//	from="192.0.2.1",expiry-time="20300101000000Z" ssh-ed25519 AAAA… rolekey:<node-uuid>
//	# END ROLEKEY <cluster-uuid>
//
// A new block is inserted at the top of the file. This avoids adding a newline to an unterminated last
// line, so removing the block restores the file byte for byte. An existing block is rewritten where it
// is. If there are no key lines, the BEGIN and END markers are omitted too.
//
// The lines have no "restrict" option and no forced command, because administering the nodes needs full
// sessions with a terminal, forwarding and file transfer. docs/guarantees.rst explains why this does
// not weaken security. A line is restricted only by its key, its source addresses and its expiry.
//
// # Which lines are Rolekey's
//
// A marker is Rolekey's if it has this cluster's UUID. A key line is Rolekey's if it is in a claimed
// region and has a form that Rolekey writes. That means that the line parses, that its only comment is
// "rolekey:<uuid>" or "rolekey:person:<name>", and that its options are limited to from, expiry-time,
// the security key options, restrict and simple permissions such as no-pty (which later releases may
// write). Whitespace around the line or between its words is ignored, as is a trailing carriage return.
// The claimed regions are:
//
//   - from a BEGIN to its END;
//   - from a BEGIN without END to the end of the file, where the last key line may
//     be truncated within its comment;
//   - the unbroken run of key lines directly before an END without BEGIN.
//
// Lines between the markers of another cluster are not claimed. If two blocks overlap and neither
// contains the other, the lines in the overlap are not claimed either.
//
// Programs such as sort can move lines away from their markers. Two more rules therefore apply to
// authorized_keys if the caller knows which keys the cluster's maps have listed ([Owner.Listed]):
//
//   - Outside the claimed regions, a line is Rolekey's if it has exactly the form shown above,
//     including comment and expiry, holds a listed key, and is not between another cluster's
//     BEGIN and END.
//   - Unless this cluster's markers are exactly one BEGIN followed by one END, only lines with
//     listed keys are claimed.
//
// In known_hosts, a line has Rolekey's form if it has plain host names or one hashed name, a key, and
// the comment "rolekey:<node-uuid>". Sorting and hashing keep that comment, and no two clusters share
// a node's UUID. So if the caller knows the cluster's present and former nodes ([Block.HasNode]):
//
//   - A line of that form with the UUID of such a node is Rolekey's, wherever it is.
//   - Unless this cluster's markers are exactly one BEGIN followed by one END, no other line is claimed.
//
// Everything else is foreign and is kept byte for byte. Foreign lines between this cluster's markers
// are moved below the block. Duplicate blocks are merged into one at the first marker. The [Report]
// lists these irregularities.
//
// # Concurrency
//
// Functions are pure and safe for concurrent use, apart from the probes, which run sshd. File
// operations go through [atomicfile.FS], so that tests can make them fail. Within Rolekey, only noded
// writes the files and the key directory. Other programs and people may edit the files at any time; an
// edit made before Rolekey renames its new version into place is detected and merged.
//
// Sources: sshd(8) "AUTHORIZED_KEYS FILE FORMAT" and "SSH_KNOWN_HOSTS FILE FORMAT", ssh_config(5), RFC
// 4253 §6.6 (public keys), RFC 8709 (Ed25519), RFC 5656 (ECDSA); behaviour measured on OpenSSH 9.2p1.
package sshkeys
