package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// adoptGrants is called when the cluster is recovered from an outdated state. It keeps removed grants
// and revoked certificates from becoming valid again.
//
// The parameter newest is the newest roster, which has a digest of each node's grants. If the
// state's grants for a node do not match that digest, the node keeps its current files until the
// administrator confirms the node's grants. If the service CAs or their revocations do not match
// the roster, adoptGrants sets Grants.Held. But if the roster has no service CAs at all, the
// state's service CAs become dormant.
func (d *draft) adoptGrants(newest *candmap.Roster) {
	var trust cluster.Digest
	if set := newest.Settings(); set != nil {
		trust = set.Grants
	}

	d.deriveGrants(nil)
	var until time.Time
	if d.Grants != nil {
		until = d.Grants.longestExpiry(d.now)
	}

	for _, r := range newest.Nodes() {
		n := d.Nodes[r.UUID] // may be modified, because adoptNode has copied it
		if d.Grants != nil && (n.Issued == nil || n.Issued.Incarnation != n.Incarnation) {
			n.Issued = n.assumeUnknownIssues(until, d.computeKeep(until.Sub(d.now))).Issued
		}

		wasHeld := !n.HeldGrants.IsZero()
		n.HeldGrants = cluster.Digest{}
		n.KeepsRevoked = !r.Grants.IsZero() && (n.KeepsRevoked || r.Flags.Offline)
		if r.Grants == keepFiles && len(d.GrantsOf(n.UUID).Items) == 0 && d.FeatureLevel >= LevelVerbatim && !wasHeld {
			// The roster stems from an earlier recovery, and tells the node to keep the files of its
			// grants. This recovery gives the same instruction, until the node reports the last map
			// that it had received.
			continue
		}
		if d.rosterGrants(n) == r.Grants && (d.Grants == nil || !r.Flags.Offline) {
			// The node's grants match the roster. Such a match proves nothing for an offline node,
			// because the roster does not show which grants the node would receive when online.
			continue
		}

		n.HeldGrants = r.Grants
		if r.Grants.IsZero() {
			n.withholdGrants()
		}
		d.FeatureLevel = max(d.FeatureLevel, LevelGrants)
	}

	if d.Grants.trustDigest() == trust {
		return
	}

	d.FeatureLevel = max(d.FeatureLevel, LevelGrants)
	d.ownGrants()
	d.Grants.Held = trust
	if trust.IsZero() {
		// The newest roster has no service CAs, so they were removed. The recovery must not bring them
		// back.
		for _, name := range d.Grants.Config.Authorities {
			d.dropOutdatedAuthority(name)
		}
	}
}

// unknownIssues is used when the cluster is recovered from a saved state. It is the number of
// certificate batches that each node is assumed to have received since the state was saved. The real
// number is unknown, because issuing certificates creates no new map. The estimate is needed only until
// the master replaces the service CAs. That happens soon after a recovery, because the former
// candidates had the CA keys.
const unknownIssues = 8

// assumeUnknownIssues prepares the saved state s for a recovery. Service certificates may have been
// issued after s was saved. The returned state has records for such certificates, so that they can be
// revoked when a node loses a grant. s itself is not modified.
func (s *State) assumeUnknownIssues(now time.Time) *State {
	if s.Grants == nil || len(s.Grants.Authorities) == 0 {
		return s
	}
	out := *s
	until := s.Grants.longestExpiry(now)
	out.Grants = s.assumePersonIssues(now)
	out.Nodes = make(map[cluster.NodeID]*Node, len(s.Nodes))
	for id, n := range s.Nodes {
		out.Nodes[id] = n.assumeUnknownIssues(until, s.computeKeep(until.Sub(now)))
	}
	return &out
}

// longestExpiry returns an upper bound for the expiry of a certificate that any grant issues at the time
// now.
func (g *Grants) longestExpiry(now time.Time) time.Time {
	longest := grants.DefaultLifetime
	for _, g := range g.Config.Grants {
		if g.Certificate != nil {
			longest = max(longest, g.Certificate.Lifetime())
		}
	}
	return now.Add(longest)
}

func (n *Node) assumeUnknownIssues(until time.Time, keep time.Duration) *Node {
	next := Issued{Incarnation: n.Incarnation}
	if n.Issued != nil && n.Issued.Incarnation == n.Incarnation {
		next = *n.Issued
		next.Live = slices.Clone(next.Live)
	}
	next.add(IssuedSpan{next.Number + 1, next.Number + unknownIssues, until, until, keep})
	next.Number += unknownIssues
	next.Request = cluster.Digest{}
	out := *n
	out.Issued = &next
	return &out
}
