package access

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// exposure is one way in which one revoked credential may still work.
type exposure struct {
	entryKey
	name       cluster.Name // of the node
	severity   remaining.Severity
	credential remaining.Credential
	keys       []string
	record     *state.RevokedKey // nil if it is about no single key
	revocation revocation
	until      time.Time // zero: it does not end by itself
	doubt      string    // why until is zero although there is an expiry
	detail     string
	brief      *string // see remaining.Entry
	remedies   []finding.Remedy
	nodes      []cluster.Name // if it is about several
	people     []string       // whom it names besides the holder
	cause      string         // see makeCauseID; empty: it has none that root can dismiss
}

// entryKey is what the exposures of one entry have in common.
type entryKey struct {
	holder remaining.Holder
	node   cluster.NodeID
	reason remaining.Reason
	// class keeps certificates, keys and connections apart. It does not change when a key
	// expires and only its connections remain.
	class   remaining.Credential
	account string // another one than root's, with what makes it privileged
}

// setEnd gives the exposure the end that can be promised for an expiry on a node.
func (f *exposure) setEnd(expiry time.Time, m clocks.Margin) {
	if !expiry.IsZero() {
		f.until, f.doubt = m.StateEnd(expiry), m.Doubt
	}
}

// revocation tells one revocation from the next for the ID of an entry.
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
	return r.version.Newer(o.version) || r.version == o.version && r.number > o.number
}

// describeKey returns an exposure about a revoked key, without the place.
func describeKey(k *state.RevokedKey, reason remaining.Reason, credential remaining.Credential) exposure {
	f := exposure{
		entryKey: entryKey{holder: k.Holder, reason: reason, class: credential}, credential: credential, record: k,
		revocation: revocation{version: k.Version, routine: k.Renewed},
	}
	if k.Credential == remaining.SSHKey {
		f.keys = []string{k.Fingerprint}
	}
	return f
}

// chooseSeverity returns the severity of an entry on a node, which is nil if it is no member.
func chooseSeverity(n *state.Node) remaining.Severity {
	switch {
	case n == nil:
		return remaining.Listed
	case n.Flags.Offline:
		return remaining.Waiting
	}
	return remaining.Open
}
