package access

import (
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// accessPath is one way in which one revoked credential may still work. The checks in this package
// produce access paths, and mergeAccessPaths combines those with the same entryKey into one entry of the
// remaining-access list.
type accessPath struct {
	entryKey
	name     cluster.Name // name of the node entryKey.node
	severity remaining.Severity
	account  string // the affected Unix account; empty for root

	isNotice        bool // see remaining.Entry.IsNotice
	hasNodeSeverity bool // severity is the default, which depends on whether the node is offline
	isUnanswered    bool // the access was seen earlier and has not been checked again
	isAwaited       bool // only a node's answer is missing, and is not overdue; see assessment.isAwaited
	wasDismissed    bool // the dismissal of an entry with another ID covers the access

	// The field credential is the kind of access that may currently work. It normally equals
	// entryKey.class. Once a key has expired on the node, only the key's open connections remain, and
	// the value is Connection.
	credential remaining.Credential
	keys       []string          // fingerprints of the SSH keys concerned, if any
	record     *state.RevokedKey // the revoked key, if exactly one is concerned; always set in member.accessPaths
	revocation revocation
	cause      string // ID for dismissing the underlying cause (see makeCauseID), or empty

	// subjects is set if more access of the same kind can join the entry later. It names what this access
	// concerns, and is hashed into the entry's ID. So a dismissal of that ID hides no later access.
	subjects []string

	expiry      time.Time // when the credential expires, by the node's clock
	until       time.Time // expiry to show to users; zero if the expiry is absent or unreliable
	uncertainty string    // why the expiry cannot be relied on; empty if it can

	// The following fields are merged into the fields of the same names in remaining.Entry.
	detail   string
	brief    *string
	remedies []finding.Remedy
	nodes    []cluster.Name
	people   []string
	parts    []string
}

// entryKey identifies an entry of the remaining-access list; access paths with equal keys are merged. All
// its fields are hashed into the entry's ID.
type entryKey struct {
	holder remaining.Holder
	node   cluster.NodeID // where the credential may work; zero if not on one particular node
	reason remaining.Reason

	// class is the kind of credential, so that certificates, keys and connections get separate entries.
	// Unlike accessPath.credential, it does not change when a key expires and only its connections
	// remain.
	class remaining.Credential

	// qualifier distinguishes entries whose other fields are equal. It contains an account name, the
	// fingerprint of a machine's own SSH key, or both.
	qualifier string
}

// setExpiry sets the expiry of f. expiry is a time on a node's clock, and m is that clock's margin of
// error, from which the time shown to users is derived. setExpiry does nothing if expiry is zero.
func (f *accessPath) setExpiry(expiry time.Time, m clocks.Margin) {
	if !expiry.IsZero() {
		f.expiry = expiry
		f.until = m.StateEnd(expiry)
		f.uncertainty = m.Uncertainty
	}
}

// revocation identifies the event that revoked a credential. It is hashed into the ID of the
// credential's entry, so that dismissing the entry does not hide the entry for a later revocation.
type revocation struct {
	version cluster.Version
	number  int64 // distinguishes revocations with the same map version
	routine bool  // true if the key was replaced by a renewal
}

// replaces reports whether r takes precedence over o as the revocation that determines an entry's ID.
// The newest real revocation wins. If there are only key renewals, the oldest wins, so that further
// renewals do not make a dismissed entry reappear.
func (r revocation) replaces(o revocation) bool {
	switch {
	case r.routine != o.routine:
		return o.routine
	case r.routine:
		return o.version.Newer(r.version)
	}
	if r.version == o.version {
		return r.number > o.number
	}
	return r.version.Newer(o.version)
}

// describeKey returns a record which states that the revoked key k may still work, for the given
// reason. The caller must fill in the record's node, severity and human-readable texts.
func describeKey(k *state.RevokedKey, reason remaining.Reason, credential remaining.Credential) accessPath {
	f := accessPath{
		entryKey:   entryKey{holder: k.Holder, reason: reason, class: credential},
		credential: credential,
		record:     k,
		revocation: revocation{version: k.Version, routine: k.Renewed},
	}
	if k.Credential == remaining.SSHKey {
		f.keys = []string{k.Fingerprint}
	}
	return f
}

// chooseSeverity returns the default severity of remaining access on node n. n is nil for a machine
// that was removed from the cluster.
func chooseSeverity(n *state.Node) remaining.Severity {
	switch {
	case n == nil:
		return remaining.Listed
	case n.Flags.Offline:
		return remaining.Waiting
	}
	return remaining.Open
}
