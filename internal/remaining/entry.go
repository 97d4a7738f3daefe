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
)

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
	Unreachable    Reason = "unreachable"     // the node has not confirmed the revocation
	Offline        Reason = "offline"         // likewise, and it is set offline
	NotEnforced    Reason = "not-enforced"    // the node answers, but cannot enforce it
	Unknown        Reason = "unknown"         // the node's report is missing or incomplete
	UnmanagedLine  Reason = "unmanaged-line"  // the key is in a line that Rolekey did not write
	SharedFile     Reason = "shared-file"     // another node writes the same key file
	OtherSource    Reason = "other-source"    // sshd also accepts keys that no file lists
	SSHDAccepts    Reason = "sshd-accepts"    // sshd says so, and no known file explains it
	OtherAccount   Reason = "other-account"   // the key opens another account than root's
	Unidentified   Reason = "unidentified"    // sshd does not report the key of a connection or session
	LeftRunning    Reason = "left-running"    // processes outlived their session
	OldLock        Reason = "old-lock"        // the node's disk is still locked to the key
	RemovedMachine Reason = "removed-machine" // the machine is not a member, and gets no maps
	CopiedMachine  Reason = "copied-machine"  // a second machine has the identity of a member
	StaleCRL       Reason = "stale-crl"       // a service has not loaded the newest revocation list
	KnownRoot      Reason = "known-root"      // services may accept a root whose key a former candidate knows
	KnownSecret    Reason = "known-secret"    // a former candidate knows a secret that was not set again
	OnlyExpires    Reason = "can-only-expire" // whoever checks the credential reads no map
	Recovered      Reason = "recovery"        // a recovery undid the revocation, or delays it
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

	// The master that computes an entry adds these parts for its finding. They are neither stored nor sent.
	Remedies []finding.Remedy `json:"-"` // from which Remedy is derived
	Brief    *string          `json:"-"` // Detail without what the reason and the nodes say; nil: all of it
	Nodes    []cluster.Name   `json:"-"` // of an entry about several nodes
	People   []string         `json:"-"` // whom it names besides the holder
	// Causes are the IDs of the sessions, sources of keys, accounts or machines behind the entry. Root
	// can dismiss each of them for all entries, also later ones.
	Causes []string `json:"-"`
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
	} else if e.Reason == KnownRoot {
		until = "" // the remedy says whether it does
	}
	what := string(e.Credential) + " of " + string(e.Holder.Kind) + " " + e.Holder.Name
	if e.isAboutMachine() {
		what = "the cluster's SSH keys" // that the machine accepts, not its own
	}
	return what + " may still work" + where + ": " + e.Detail + "." + until + " To close it: " + e.Remedy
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
