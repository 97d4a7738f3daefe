// Package state implements the replicated state of a cluster as a state machine for raft. The state
// holds the nodes and their flags, the cluster's parameters, the chain of candidate maps, jobs, the
// records of join tokens and the cluster's own keys.
//
// The package is pure. It reads no clock, does no I/O and uses no random numbers; times, identifiers
// and keys are part of the commands. Apply depends only on the state and the command, and never panics.
// If it refuses a command, it returns an error and the unchanged state. Replicas that apply the same
// commands have identical snapshots.
//
// Each command that changes the candidate map or the roster contains the payload of the resulting map.
// Apply derives this payload again, and refuses the command if the two payloads differ. Such a command
// was made for another state. A voter has thus derived the newest map in its chain itself, and can sign
// that map.
//
// A *State is immutable after Apply has returned it, and so is everything reachable from it. It may be
// read concurrently and kept for any time. Only the results of EncodeCommand and EncodeSnapshot contain
// secrets, and the caller must encrypt them.
//
// Many decisions are reserved for root on the master, that is, for an administrator who uses the
// master's local socket and not the remote API. Where the comments say that "the administrator"
// confirms or decides something, they usually mean this caller.
//
// # Revocation records
//
// A map lists who has access. It does not list who has lost access, but the master needs this
// information to report where a removed key may still work. [Revocations] records the lost access.
// Whenever a command yields a new map, Apply compares the states before and after the command, and
// records each credential that was removed or restricted, with the version of the map that made the
// change. No command writes such a record itself, so a new kind of command cannot omit one.
//
// Such a record shows that a credential must be refused, not that the nodes do refuse it. A completion
// record ([CompletedRevocations]) supplies that evidence. It states that a node refuses all keys that
// were revoked up to some map, and has reported no other authorized_keys line, connection or process of
// these keys. The master commits completion records, so that its successor can treat old revocations as
// complete even on a node that is down. It also commits the remaining access that nodes have reported.
// Package masterd/access computes the list of remaining access from the records of revoked credentials,
// the completion records and the nodes' reports.
//
// A revocation never fails for lack of room for its record. A full list drops its oldest record. If
// that record could still matter, Revocations.Forgotten counts it, and the count is itself reported as
// remaining access. Below feature level [LevelVerbatim] nothing is stored, and the records are derived
// from the maps and jobs that the state still has. So callers use [State.ListRevocations], not the
// field.
//
// # Access hashes
//
// The map lists the SSH keys of people. For all other access, such as passwords, certificates and
// recipient keys, the roster has only a short hash of each item. A hash cannot create access. It lets
// an older state check each of its own items against a newer map: if the hash is there, the item was
// still valid, and if not, the item was removed or changed in between. The encoding of a hashed item is
// therefore a stored format, and must not change.
//
// # Suspensions
//
// A recovery continues from the newest map that it finds, in a new epoch. A node that the recovery did
// not reach may hold a later map of the old epoch. Such a map is called overruled: the recovery
// replaces the map, and so undoes the map's revocations. To detect this, [Recovered] lists all access
// that the recovery restored, and all "unheard" nodes, which have yet to report which map they held.
// When such a node presents an overruled map, the master compares the restored access with that map and
// its access hashes. Access that the map had revoked is recorded as [Returned], and is suspended: it
// stays in the state, but does not work.
//
// Three rules apply to suspensions. First, an overruled map only takes access away, and only if its
// signatures verify; a claim without proof is reported, and suspends nothing. Second, a suspension must
// not itself cause harm. It leaves at least one person who can log in, and does not touch lock keys,
// roles, settings, or what the administrator has granted since the recovery. Such access is exempt, and
// Returned.Exemption has the reason. Third, returned access is reported, whether suspended or exempt,
// until the administrator confirms or removes it. The reports continue after another recovery.
//
// # Marks
//
// A scope limits a person's root access to selected nodes, which are then "in" the scope. A node gets
// the scope mark (Node.WasScoped) as soon as it is in a scope. The person is root on the node, and
// whatever that person leaves behind would be root everywhere if the node became a candidate. So a
// marked node is not master capable. The mark outlasts the scope, passes to the next node of the same
// name, and is taken over from an overruled map. Only root on the master clears the mark. Before the
// node is promoted, it must confirm that the sessions of people with a scope have ended.
//
// Before a node can be in a scope, it must complete its [Isolation]: the administrator sets
// master_capable=no, and the node reports that it has none of a candidate's keys and data.
//
// # Holds and restart permits
//
// A node can be held in two ways. After a recovery, its grants can be on hold (Node.HeldGrants): the
// node keeps the files that it has until the administrator confirms its grants. If the roles come from
// a Ganeti cluster, a hold (GanetiNode.Held) keeps "rolekey ganeti sync" from promoting the node.
//
// A [RestartPermit] is the master's permission for one node to restart a systemd unit.
//
// # An example
//
// The administrator makes a backup at map 1.10, and removes bob in map 1.11. The state records bob's
// key with version 1.11. node2 enforces the map and gets a completion record. node3 is down and gets none, so
// the key is remaining access there.
//
// Then all candidates are lost while node2 is cut off, and the administrator restores the backup. That
// state has bob and no record of his removal, so the first map of epoch 2 lists his key. node2 returns
// and presents map 1.11, which has neither his key nor the hash of his certificate. Both are suspended,
// and the next map leaves the key out. The administrator removes bob again, which ends the suspension.
// If bob were the only person who can log in, his key would be exempt instead, and gnt-cluster verify
// would fail until the administrator decides.
package state
