package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// adoptGrants keeps a recovery from an outdated state from restoring removed grants or accepting
// revoked certificates. It compares each node's grants with their digest in newest, the newest roster.
// If they differ, the node keeps the files that it has until the administrator confirms its grants. If
// the service CAs or their revocations differ, it sets Grants.Held.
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
			// An earlier recovery told the node to keep its files. This recovery does the same, until
			// the node reports which map it held.
			continue
		}
		if d.rosterGrants(n) == r.Grants && (d.Grants == nil || !r.Flags.Offline) {
			// The grants match the roster. That is not enough for an offline node, because the roster
			// does not show what it would receive when online.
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
		d.Grants.Config.Grants = slices.DeleteFunc(slices.Clone(d.Grants.Config.Grants), func(g grants.Grant) bool { return g.Authority() != "" })
		d.Grants.Config.Authorities = nil
		d.Grants.Config.Renew = nil
		d.Grants.Authorities = nil
		d.Grants.catalog = nil
	}
}

// unknownIssues is the number of certificate batches that a recovery assumes were issued to each node
// after the recovered state was saved. The real number is unknown, because issuing certificates creates
// no new map. The master replaces the service CAs soon after a recovery, because the other candidates
// had their keys.
const unknownIssues = 8

// assumeUnknownIssues returns s with records for the service certificates that may have been issued after s was
// saved, so that they are revoked if their node loses the grant. It does not modify s.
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
