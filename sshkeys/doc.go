// Package sshkeys keeps everything about SSH keys on one node's disk: the
// node's own key pair, the marked block in root's authorized_keys, the marked
// block in root's known_hosts, and the drop-in for ssh(1).
//
// # Guarantees
//
//   - Only what the caller passes as [Authorized] entries, which noded takes
//     from the verified candidate map, is ever authorized (G10). An entry that
//     does not check out is left out and reported; the others still count.
//   - A line that Rolekey did not write is never changed, reordered or lost
//     (G8). The rule is below; [Splice] implements it as a pure function. The one
//     exception is [File.CommentOut], which the administrator has to ask for.
//   - A full disk does not keep a revoked key valid: when the file cannot be
//     replaced, [File.Apply] turns its revoked lines into comments in place.
//   - Rolekey locks nobody out: no operation on files, and no crash before or
//     after it, removes a line of others, or a key that is still authorized.
//     On a full disk a new key takes the place of a revoked one, if it fits.
//   - The private key is created on the node, mode 0600, in Rolekey's own
//     folder, and destroyed with the role (G5). Symbolic links are refused,
//     never followed.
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
// A new block is added at the front of the file. So no newline has to be added to the
// last line, and removing the block restores every byte. An existing block is rewritten
// in its place. Without key lines there are no markers either.
//
// Lines carry no "restrict" and no forced command: root needs whole sessions,
// with a terminal, forwarding and file transfer, to administer its nodes;
// docs/guarantees.rst says why that is no loss. A line is limited by its key, its
// addresses and its expiry.
//
// # Which lines are Rolekey's
//
// A marker is Rolekey's if it names this cluster. A key line is Rolekey's if it is in a
// claimed place and has a form that Rolekey writes: it parses, its only comment is
// "rolekey:" and a UUID, or "rolekey:person:" and a name, and it has no option other
// than from, expiry-time, restrict and the plain permissions (later releases may
// write those). Blanks around such a line and between its words do
// not matter, and neither does a carriage return at its end. Claimed places are
//
//   - from a BEGIN to its END;
//   - from a BEGIN without END to the end of the file, where a key line may also
//     be cut off within its comment;
//   - the unbroken run of such lines directly before an END without BEGIN;
//
// except the lines between the markers of another cluster. If two blocks overlap and
// neither contains the other, the lines that both could claim are not claimed either.
//
// Programs such as sort move lines away from their markers. So in authorized_keys the
// keys that maps have listed count as well, if the caller knows them ([Owner.Listed]):
//
//   - Outside those places, a line is Rolekey's if it has exactly the form shown above, with
//     its comment and expiry, holds a listed key, and does not stand between a BEGIN of
//     another cluster and its END.
//   - If this cluster's markers are not one BEGIN and one END in that order, only lines with
//     listed keys are claimed.
//
// Everything else is foreign and kept byte for byte. Foreign lines between our markers
// are moved behind the block. Duplicate blocks become one, at the first marker. The
// [Report] lists all of this.
//
// # Concurrency
//
// Functions are pure and safe for concurrent use, apart from the probes, which
// run sshd. All operations on files go through [atomicfile.FS], so that tests can make
// any of them fail. Within Rolekey only noded writes the files and the key folder. Other
// programs and people may edit the files at any time: a change before the rename is
// noticed and merged.
//
// Sources: sshd(8) "AUTHORIZED_KEYS FILE FORMAT" and "SSH_KNOWN_HOSTS FILE
// FORMAT", ssh_config(5), RFC 4253 §6.6 (public keys), RFC 8709 (Ed25519),
// RFC 5656 (ECDSA); behaviour measured on OpenSSH 9.2p1.
package sshkeys
