package access

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// Limits of an entry.
const (
	idBytes    = 6
	maxQuoted  = 300 // bytes of a text from a node
	maxDetails = 3   // places that one entry names
	maxNames   = 10
)

// cause is what the findings of one entry have in common.
type cause struct {
	holder remaining.Holder
	node   cluster.NodeID
	reason remaining.Reason
	// class keeps certificates, keys and connections apart. It does not change when a key
	// expires and only its connections remain.
	class remaining.Credential
}

// finding is one way in which one revoked credential may still work.
type finding struct {
	cause
	name       cluster.Name // of the node
	severity   remaining.Severity
	credential remaining.Credential
	keys       []string
	record     *state.RevokedKey // nil if it is about no single key
	revocation revocation
	until      time.Time // zero: it does not end by itself
	detail     string
	remedy     string // ID stands for the entry's ID, as in "dismiss ID"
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

// describeKey returns a finding about a revoked key, without the place.
func describeKey(k *state.RevokedKey, reason remaining.Reason, credential remaining.Credential) finding {
	f := finding{
		cause: cause{holder: k.Holder, reason: reason, class: credential}, credential: credential, record: k,
		revocation: revocation{version: k.Version, routine: k.Renewed},
	}
	if k.Credential == remaining.SSHKey {
		f.keys = []string{k.Fingerprint}
	}
	return f
}

// entries collects findings by their cause.
type entries map[cause][]finding

func (e entries) add(f finding) { e[f.cause] = append(e[f.cause], f) }

func (e entries) list() remaining.List {
	list := make(remaining.List, 0, len(e))
	for _, findings := range e {
		list = append(list, mergeFindings(findings))
	}
	return list
}

// mergeFindings makes one entry of the findings with one cause. Keys that still work describe it,
// if there are any, and not the connections that expired ones may have left.
func mergeFindings(all []finding) remaining.Entry {
	lead := slices.DeleteFunc(slices.Clone(all), func(f finding) bool { return f.credential != f.class })
	if len(lead) == 0 {
		lead = all
	}
	f := lead[0]
	e := remaining.Entry{
		ID: computeID(all), Holder: f.holder, Credential: f.credential, Node: f.name,
		Reason: f.reason, Severity: f.severity, Until: findEnd(lead),
	}
	var details, remedies []string
	for _, f := range lead {
		details, remedies = appendNew(details, f.detail), appendNew(remedies, f.remedy)
	}
	for _, f := range all {
		e.Keys = append(e.Keys, f.keys...)
	}
	slices.Sort(e.Keys)
	e.Keys = slices.Compact(e.Keys)
	e.Detail = safetext.Line(joinSome(details, maxDetails, "; "))
	e.Remedy = safetext.Line(strings.ReplaceAll(joinSome(remedies, maxDetails, "; "), dismissCommand+" ID", dismissCommand+" "+e.ID))
	return e
}

// dismissCommand takes an entry off the list.
const dismissCommand = "gnt-cluster remaining dismiss"

func computeID(all []finding) string {
	c, r := all[0].cause, all[0].revocation
	for _, f := range all {
		if f.revocation.replaces(r) {
			r = f.revocation
		}
	}
	sum := cluster.DigestOf(fmt.Appendf(nil, "%s %s %s %s %s %s %d", c.holder.Kind, c.holder.Name, c.node, c.reason, c.class, r.version, r.number))
	return hex.EncodeToString(sum[:idBytes])
}

// findEnd returns when the last of the findings ends; nil if one does not.
func findEnd(all []finding) *time.Time {
	if slices.ContainsFunc(all, func(f finding) bool { return f.until.IsZero() }) {
		return nil
	}
	return new(slices.MaxFunc(all, func(a, b finding) int { return a.until.Compare(b.until) }).until.UTC())
}

func appendNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// joinSome joins the first texts, and counts the others.
func joinSome(texts []string, limit int, separator string) string {
	if more := len(texts) - limit; more > 0 {
		return fmt.Sprintf("%s%sand %d more", strings.Join(texts[:limit], separator), separator, more)
	}
	return strings.Join(texts, separator)
}

// quote bounds a text from a node.
func quote(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxQuoted)
}
