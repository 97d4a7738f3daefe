// Package state is the replicated state of a cluster, as a state machine for raft: nodes
// and flags, parameters, the chain of candidate maps, jobs, admission records and the
// cluster's own keys.
//
// The package is pure. It reads no clock, does no I/O and uses no random numbers; times,
// identifiers and keys are part of the commands. Apply depends only on the state and the
// command, and never panics. If it refuses a command, it returns an error and the
// unchanged state. Replicas that apply the same commands have identical snapshots.
//
// Each command that changes the candidate map or the roster contains the payload of the
// resulting map. Apply derives this payload again, and refuses the command if it differs,
// which means that the command was made for another state. So a voter can sign every map
// at the head of its own chain.
//
// A *State is immutable after Apply has returned it, with everything reachable from it.
// It may be read concurrently and kept for any time. Only the results of EncodeCommand
// and EncodeSnapshot contain secrets, and the caller must seal them.
//
// # Revocation records
//
// A map says who has access. It does not say who has lost it, but the master must know that to
// tell where a removed key may still work. [Revocations] is that knowledge. Whenever a command
// yields a new map, Apply compares the states before and after it, and records each credential
// that is gone or narrower, with the version of the map that took it away. No command writes such
// a record itself, so a new kind of command cannot forget one.
//
// A record says that a credential must be refused, not that it is. The evidence is a [Clearance]:
// up to some map, a node refuses all revoked keys, and has reported no other line, connection or
// process of theirs. The master commits clearances, so that its successor need not doubt old
// revocations on a node that is down. Package masterd/internal/access computes the list of
// remaining access from the records, the clearances and the nodes' reports.
//
// A revocation never fails for lack of room for its record. A full list drops its oldest record,
// and if that could still matter, Revocations.Forgotten counts it, which is itself an entry of
// remaining access. Below [LevelVerbatim] nothing is stored, and the records are derived from the
// maps and jobs that are left. So callers use [State.ListRevocations], not the field.
//
// # Access hashes
//
// The map lists the SSH keys of people. For all other access, such as passwords, certificates and
// recipient keys, the roster has only a short hash of each item. A hash cannot create access. It
// lets an older state check each of its own items against a newer map: if the hash is there, the
// item was still valid, and if not, it was removed or changed in between. The encoding of a hashed
// item is therefore a stored format, and must not change.
//
// # Suspensions
//
// A recovery continues from the newest map that it finds, in a new epoch. A node that it did not
// reach may hold a later map of the old epoch. The recovery overrules that map, and so undoes the
// revocations in it. To detect this, [Recovered] lists all access that the recovery restored, and
// all nodes that have yet to say which map they held. When one of them proves an overruled map,
// the master compares the list with that map and its access hashes. What the map had revoked
// becomes [Returned], and is suspended: it stays in the state, but does not work.
//
// Three rules limit this. First, an overruled map only takes access away, and only if its
// signatures verify; a claim without proof is reported, and suspends nothing. Second, a suspension
// does no harm of its own. It leaves at least one person who can log in, and does not touch lock
// keys, roles, settings, or what root has given since the recovery. Such access is exempt, and
// Returned.Spared has the reason. Third, returned access is reported, whether suspended or exempt,
// until root confirms or removes it. That also holds across another recovery.
//
// # Marks
//
// A node is marked (Node.WasScoped) from the moment it is in a scope. A scoped person is root
// there, and whatever that person leaves behind would be root everywhere if the node became a
// candidate. So a marked node is not master capable. The mark outlasts the scope, passes to the
// next node of the same name, and is taken over from an overruled map. Only root on the master
// clears it, and the node must confirm that the scoped sessions have ended before it is promoted.
//
// # An example
//
// Root makes a backup at map 1.10, and removes bob in map 1.11. The state records bob's key with
// version 1.11. node2 enforces the map and gets a clearance. node3 is down and gets none, so the
// key is remaining access there.
//
// Then all candidates are lost while node2 is cut off, and root restores the backup. That state
// has bob and no record of his removal, so the first map of epoch 2 lists his key. node2 returns
// and proves map 1.11, which has neither his key nor the hash of his certificate. Both are
// suspended, and the next map leaves the key out. Root removes bob again, which ends the
// suspension. If bob were the only person who can log in, his key would be exempt instead, and
// verify would fail until root decides.
package state
