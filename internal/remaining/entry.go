// Package remaining defines the list of remaining access: every revoked credential that may
// still work. The master computes the list in one place. Commands, jobs, verify, the status
// page and the metrics show it, and decide nothing of their own.
package remaining

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// HolderKind says who or what had a credential.
type HolderKind string

// The kinds of holders.
const (
	Person   HolderKind = "person"
	Node     HolderKind = "node"
	RAPIUser HolderKind = "rapi-user"
	// Cluster holds the keys that belong to no single person or node.
	Cluster HolderKind = "cluster"
	// Authority stands for an authority's roots, and for its certificates whose holders are not known.
	Authority HolderKind = "authority"
	// Secret stands for a secret of grants, by its name.
	Secret HolderKind = "secret"
)

// The holders of kind Cluster.
var (
	SharedSSHKey = Holder{Cluster, "shared-ssh-key"} // the one key of all candidates
	UnlockKey    = Holder{Cluster, "unlock-key"}     // the recipient key for a safe
	Forgotten    = Holder{Cluster, "history"}        // records that the state had no room for
	Recovery     = Holder{Cluster, "recovery"}       // revocations that a recovery may have undone
	Restore      = Holder{Cluster, "restore"}        // the same for a restore whose map no node confirmed
)

// restoreText says what the entry of Restore means. It is about no single credential.
const restoreText = "removed people and nodes may have access again"

// Holder is whose credential was revoked.
type Holder struct {
	Kind HolderKind `json:"kind"`
	Name string     `json:"name"`
}

// Credential is what may still work.
type Credential string

// The kinds of credentials.
const (
	SSHKey       Credential = "ssh-key"       // a new login
	Connection   Credential = "connection"    // an open SSH connection, with or without a session
	Process      Credential = "process"       // what an ended session left behind
	RecipientKey Credential = "recipient-key" // unlocks the disk of a candidate
	Certificate  Credential = "certificate"
	Password     Credential = "password" // of a user of the remote API
	Grant        Credential = "grant"    // the files that the services of a node have
	RecoveryKey  Credential = "recovery-key"
	RootKey      Credential = "root-key" // signs the certificates of an authority for services
	SecretValue  Credential = "value"    // of a secret
)

// Reason says why a credential may still work.
type Reason string

// The reasons.
const (
	// The node has not confirmed the revocation. The entry stays after the key has expired there, because
	// connections made with the key may still be open. Restart noded on the node, or set the node offline if
	// the machine is gone. If noded runs but cannot reach the master, run "noded deny NAME" there to lock the
	// person out locally.
	Unreachable Reason = "unreachable"
	// The node is set offline and has not confirmed the revocation. Bring the node back, or dismiss the entry
	// if the machine is off for good.
	Offline Reason = "offline"
	// The node answers, but it rejects the candidate map, cannot write root's authorized_keys, or has not
	// closed a connection made with the revoked key. "noded check" on the node reports the cause.
	NotEnforced Reason = "not-enforced"
	// The node has applied the revocation. However, it has not fully reported whether the key is still used by
	// open connections, or appears in authorized_keys lines that Rolekey did not write. Run "noded check" on
	// the node.
	Unknown Reason = "unknown"
	// The key is in an authorized_keys line that Rolekey did not write. Delete the line, or run "gnt-cluster
	// admin remove NAME --unmanaged-too".
	UnmanagedLine Reason = "unmanaged-line"
	// Another node writes to the same authorized_keys file and has not confirmed the revocation. Give each
	// node its own file; see docs/ssh.rst#shared-key-files.
	SharedFile Reason = "shared-file"
	// Rolekey cannot tell whether the key still works, because sshd has another source of keys (your own
	// AuthorizedKeysCommand, TrustedUserCAKeys or a line with cert-authority),
	// or because noded cannot read sshd's configuration. Revoke
	// the key in that source and dismiss the entry. If the source never holds keys of people, you can dismiss
	// the source itself, so that later revocations do not list it. Use the ID that begins with "source-" in
	// the output of "gnt-cluster remaining".
	OtherSource Reason = "other-source"
	// A test by noded shows that sshd would accept the revoked key, although noded found the key in no file.
	// Reload sshd if its configuration has changed, or remove the key from its AuthorizedKeysCommand.
	SSHDAccepts Reason = "sshd-accepts"
	// An account other than root has the revoked key in its authorized keys, or has an open connection that
	// was made with that key. Rolekey does not change other accounts, so remove the key and close the
	// connection yourself, or dismiss the entry. Rolekey assumes that the account can become root if it has
	// UID 0, appears in sudoers, or is in the group sudo, wheel, admin, docker, lxd, incus-admin, libvirt or
	// disk, and if its rights cannot be read in full, as with a directory service or doas.
	OtherAccount Reason = "other-account"
	// A connection or leftover session began before the revocation, and noded does not know which key it used.
	// The session may therefore be a colleague's or your own. Find it with "gnt-cluster sessions", and either
	// end it or dismiss the entry.
	Unidentified Reason = "unidentified"
	// An SSH session opened with the revoked key has left processes running, such as tmux. Stop them with
	// "gnt-cluster admin remove NAME --kill-processes", or dismiss the entry if they may stay.
	LeftRunning Reason = "left-running"
	// The data on a present or former master candidate can still be decrypted with a key that you removed: a
	// person's recipient key, or the cluster's own unlock key. Start the node and run "gnt-cluster unlock", so
	// that the node can remove that key's access to its data.
	OldLock Reason = "old-lock"
	// A machine that was removed from the cluster receives no more revocations, so it accepts the keys in its
	// last candidate map until they expire. Run "noded leave --yes --delete-admin-keys" there, unless the
	// machine has joined again. Then dismiss the entry, because the master cannot see that you ran the
	// command. An entry without a date is about access that neither expires nor ends with that command, such
	// as a hand-written line: close it first. A node's former machine also counts as removed if the node was
	// added again with other addresses.
	RemovedMachine Reason = "removed-machine"
	// A second machine runs noded with this node's identity. That machine receives revocations late and never
	// confirms them to the master. This entry does not make a revoking command exit with status 3. Dismiss it,
	// or see docs/nodes.rst#clear-a-cloned-machine.
	CopiedMachine Reason = "copied-machine"
	// A machine that was removed or is no longer a master candidate has an SSH key of its own, such as
	// /root/.ssh/id_ed25519, that opens root's account on this node, or an account that can become root.
	// Rolekey did not authorize the key, and does not revoke it.
	// Delete the line and end the connections, or dismiss the entry if the machine may
	// keep this access. The entry changes no exit status.
	MachineKey Reason = "machine-key"
	// A revocation does not restart services. A service that needs a restart to load new files ("restart" in
	// its grant) may therefore still use an old certificate revocation list. If its configuration is good, run
	// "systemctl try-restart UNIT"
	// on one node at a time, or dismiss the entry if the program rereads the list automatically, as etcd does.
	// A running service whose reload has failed is listed, too, until a reload succeeds.
	// The entry disappears when all the revoked certificates have expired.
	StaleCRL Reason = "stale-crl"
	// A former master candidate, or anybody with a copy of its disk, may know the private key of a CA that
	// your services still trust. The entry disappears when the replacement of that key (a rotation) is
	// complete. Until then, it shows which services delay the rotation and which command to run next. Even if
	// you dismiss the entry, "gnt-cluster verify" fails and the Prometheus alert RolekeyRotationOverdue fires
	// once the rotation has waited for a day.
	KnownRoot Reason = "known-root"
	// A former master candidate knows a secret that grants distribute. Former candidates include those that
	// lost their role during "gnt-cluster recover". Set a new value with "gnt-cluster secret set NAME", or
	// dismiss the entry. After that command, the entry stays while a running unit on an online node has a due,
	// failed or blocked reload or restart for the secret. Rolekey does not recognize a return to an earlier value.
	KnownSecret Reason = "known-secret"
	// A former master candidate knows the SSH key that the candidates share, because that key was not replaced,
	// for example with --no-rotate. Run "gnt-cluster renew-crypto --new-ssh-keys", or dismiss the entry.
	KnownSharedKey Reason = "known-shared-key"
	// A certificate of a service or person is revoked, but programs that do not read the revocation list
	// (crl.pem) accept the certificate until it expires or its CA's key is replaced. Wait, or dismiss the
	// entry if all your programs read the revocation list.
	OnlyExpires Reason = "can-only-expire"
	// The cluster was recovered from a state that predates the revocation. This reason also appears if, after
	// a recovery, a node keeps the files of a grant that does not apply to it any more. The node keeps them
	// because they may be the only copy of a secret. After a restore whose map no node confirmed, review the
	// people and nodes, and dismiss the entry. See docs/backup.rst#access-that-a-recovery-gives-back.
	Recovered Reason = "recovery"
	// A node is no master candidate in Ganeti, but keeps that role in Rolekey. Either the voters have no majority
	// without it, or Ganeti's master has an older configuration than Rolekey has seen. For the latter, see
	// docs/ganeti.rst#an-older-configuration.
	DemotionIgnored Reason = "demotion-ignored"
)

// Severity says what an entry means for exit codes and for verify.
type Severity string

// The severities.
const (
	// Open entries make a person's removal exit with 3, and are errors in verify.
	Open Severity = "open"
	// Waiting entries are on members that are set offline, run an earlier release, or have what
	// only root can judge, such as another source of keys. They make a person's removal exit with 3,
	// are warnings in verify, and can be dismissed.
	Waiting Severity = "waiting"
	// Listed entries change no exit code, are warnings in verify, and can be dismissed.
	Listed Severity = "listed"
)

// IsDismissible reports whether root may take entries of this severity off the list.
func (s Severity) IsDismissible() bool { return s == Waiting || s == Listed }

// Entry is one revoked credential that may still work on one node.
type Entry struct {
	// ID is short, and stays the same while the cause does, also after a change of master.
	ID         string       `json:"id"`
	Holder     Holder       `json:"holder"`
	Credential Credential   `json:"credential"`
	Keys       []string     `json:"keys,omitempty"` // SHA256 fingerprints, if it is about SSH keys
	Node       cluster.Name `json:"node,omitempty"` // empty: outside the cluster, or in all of it
	Reason     Reason       `json:"reason"`
	Severity   Severity     `json:"severity"`
	Detail     string       `json:"detail"` // the reason for people, as one line of printable text
	Until      *time.Time   `json:"until"`  // when it ends by itself; nil: never, or not known
	Remedy     string       `json:"remedy"` // the command that closes it, and where to run it
	// EndUnknown says why Until is not known, if a clock is wrong.
	EndUnknown string `json:"end_unknown,omitempty"`

	// The master that computes an entry adds these parts for its finding. They are neither stored nor sent.
	Remedies []finding.Remedy `json:"-"` // from which Remedy is derived
	Brief    *string          `json:"-"` // Detail without what the reason and the nodes say; nil: all of it
	Nodes    []cluster.Name   `json:"-"` // of an entry about several nodes
	People   []string         `json:"-"` // whom it names besides the holder
	// Causes are the IDs of the sessions, sources of keys, accounts or machines behind the entry. Root
	// can dismiss each of them for all entries, also later ones.
	Causes []string `json:"-"`
	// CauseDetails has the detail of each cause if there are several, also of those that Detail only counts.
	CauseDetails map[string]string `json:"-"`
}

// String returns the entry as one line for people, with its time in UTC.
func (e Entry) String() string {
	return e.Describe(func(t time.Time) string { return t.UTC().Format(time.RFC3339) })
}

// Describe returns the entry as one line for people.
func (e Entry) Describe(formatTime func(time.Time) string) string {
	where, until := "", " It does not expire."
	if e.Node != "" {
		where = " on " + string(e.Node)
	}
	if e.Until != nil {
		until = " It expires at " + formatTime(*e.Until) + "."
	} else if e.EndUnknown != "" {
		until = " Its end is not known, because " + e.EndUnknown + "."
	} else if e.Reason == KnownRoot {
		until = "" // the remedy says whether it does
	}
	what := string(e.Credential) + " of " + string(e.Holder.Kind) + " " + e.Holder.Name
	if e.isAboutMachine() {
		what = "the cluster's SSH keys" // that the machine accepts, not its own
	}
	claim := what + " may still work" + where
	if e.Holder == Restore {
		claim = restoreText
	}
	return claim + ": " + e.Detail + "." + until + " To close it: " + e.Remedy
}

// AppendDoubt adds to a detail why the entry's end is not known, if it is not.
func (e Entry) AppendDoubt(detail string) string {
	if e.EndUnknown == "" {
		return detail
	}
	if detail != "" {
		detail += "; "
	}
	return detail + "the end is not known, because " + e.EndUnknown
}

// List is the remaining access, sorted by holder, node and reason.
type List []Entry

// SelectHolder returns the entries of one holder. The result is never nil.
func (l List) SelectHolder(h Holder) List {
	return slices.DeleteFunc(append(List{}, l...), func(e Entry) bool { return e.Holder != h })
}

// SelectPeople returns the entries whose holder is a person.
func (l List) SelectPeople() List {
	return slices.DeleteFunc(append(List{}, l...), func(e Entry) bool { return e.Holder.Kind != Person })
}

// OmitReason returns the entries that have another reason.
func (l List) OmitReason(r Reason) List {
	return slices.DeleteFunc(slices.Clone(l), func(e Entry) bool { return e.Reason == r })
}

// IsPending reports whether an entry is on a member node, so that a removal is not complete.
func (l List) IsPending() bool {
	return slices.ContainsFunc(l, func(e Entry) bool { return e.Severity != Listed })
}
