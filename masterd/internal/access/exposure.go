package access

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// exposure is one way in which one revoked credential may still work. The checks produce
// exposures, and mergeExposures makes one entry of those with the same entryKey.
type exposure struct {
	entryKey
	name     cluster.Name // of entryKey.node
	severity remaining.Severity
	account  string // unless it is root

	hasNodeSeverity bool // severity follows from whether the node is offline
	isUnanswered    bool // it comes from a sighting, not from the last report

	// credential is what may work at present. It equals class, except that it is Connection for a
	// key that has expired on the node.
	credential remaining.Credential
	keys       []string          // fingerprints, if it is about SSH keys
	record     *state.RevokedKey // nil if it is about no single record; never nil in member.exposures
	revocation revocation
	cause      string // see makeCauseID; empty if it has no cause that root can dismiss

	expiry time.Time // by the node's clock
	until  time.Time // when it ends by itself; zero if it does not, or if doubt is set
	doubt  string    // why no end can be promised although there is an expiry

	// These become the fields of the same names in remaining.Entry.
	detail   string
	brief    *string
	remedies []finding.Remedy
	nodes    []cluster.Name
	people   []string
}

// entryKey is what the exposures of one entry have in common. All fields go into the entry's ID.
type entryKey struct {
	holder remaining.Holder
	node   cluster.NodeID // zero if the entry is about no single node
	reason remaining.Reason
	// class keeps certificates, keys and connections apart. It does not change when a key
	// expires and only its connections remain.
	class remaining.Credential
	// qualifier separates entries that agree in all else: by account, or by a machine's key.
	qualifier string
}

// setEnd gives the exposure the end that can be promised for an expiry on a node.
func (f *exposure) setEnd(expiry time.Time, m clocks.Margin) {
	if !expiry.IsZero() {
		f.expiry = expiry
		f.until = m.StateEnd(expiry)
		f.doubt = m.Doubt
	}
}

// revocation identifies the event behind an exposure. It goes into the entry's ID, so that a
// dismissal does not hide the entry of a later revocation.
type revocation struct {
	version cluster.Version
	number  int64 // tells apart those of the same version
	routine bool  // a renewal
}

// replaces reports whether r decides the ID instead of o. That is the newest revocation, but the
// oldest renewal, so that renewals bring no dismissed entry back.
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

// describeKey returns an exposure about a revoked key. The caller adds node, severity and texts.
func describeKey(k *state.RevokedKey, reason remaining.Reason, credential remaining.Credential) exposure {
	f := exposure{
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

// chooseSeverity returns the default severity of an entry on a node. n is nil for a removed machine.
func chooseSeverity(n *state.Node) remaining.Severity {
	switch {
	case n == nil:
		return remaining.Listed
	case n.Flags.Offline:
		return remaining.Waiting
	}
	return remaining.Open
}
