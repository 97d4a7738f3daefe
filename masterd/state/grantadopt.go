package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// adoptGrants keeps an older state from giving back grants, or from accepting revoked
// certificates. What each node gets must be what the newest roster says. Otherwise the node
// keeps what it has until root confirms its grants.
func (d *draft) adoptGrants(newest *candmap.Roster) {
	var trust cluster.Digest
	if set := newest.Settings(); set != nil {
		trust = set.Grants
	}

	d.deriveGrants(nil)
	var until time.Time
	if d.Grants != nil {
		until = d.Grants.longestEnd(d.now)
	}

	for _, r := range newest.Nodes() {
		n := d.Nodes[r.UUID] // a copy, made by adoptNode
		if d.Grants != nil && (n.Issued == nil || n.Issued.Incarnation != n.Incarnation) {
			n.Issued = n.skipIssues(until, d.computeKeep(until.Sub(d.now))).Issued
		}

		wasHeld := !n.HeldGrants.IsZero()
		n.HeldGrants = cluster.Digest{}
		n.KeepsRevoked = !r.Grants.IsZero() && (n.KeepsRevoked || r.Flags.Offline)
		if r.Grants == keepFiles && len(d.GrantsOf(n.UUID).Items) == 0 && d.FeatureLevel >= LevelVerbatim && !wasHeld {
			continue // this recovery, too, has it keep its files until it is heard
		}
		if d.rosterGrants(n) == r.Grants && (d.Grants == nil || !r.Flags.Offline) {
			continue // of an offline node, the roster does not tell what it may get
		}

		n.HeldGrants = r.Grants
		if r.Grants.IsZero() {
			n.distrust()
		}
		d.FeatureLevel = max(d.FeatureLevel, LevelGrants)
	}

	if d.Grants.trustDigest() == trust {
		return
	}

	d.FeatureLevel = max(d.FeatureLevel, LevelGrants)
	d.ownGrants()
	d.Grants.Held = trust
	if trust.IsZero() { // the authorities were removed, and must not return
		d.Grants.Config.Grants = slices.DeleteFunc(slices.Clone(d.Grants.Config.Grants), func(g grants.Grant) bool { return g.Authority() != "" })
		d.Grants.Config.Authorities = nil
		d.Grants.Config.Renew = nil
		d.Grants.Authorities = nil
		d.Grants.catalog = nil
	}
}

// unknownIssues is how many issues of certificates to a node a recovered state may have
// missed. They make no new map. The master replaces the authorities soon, because other
// candidates knew their keys.
const unknownIssues = 8

// skipIssues returns a state that counts unknown issues of certificates, so that they are
// revoked if their node loses the grant.
func (s *State) skipIssues(now time.Time) *State {
	if s.Grants == nil || len(s.Grants.Authorities) == 0 {
		return s
	}
	out := *s
	until := s.Grants.longestEnd(now)
	out.Grants = s.assumePersonIssues(now)
	out.Nodes = make(map[cluster.NodeID]*Node, len(s.Nodes))
	for id, n := range s.Nodes {
		out.Nodes[id] = n.skipIssues(until, s.computeKeep(until.Sub(now)))
	}
	return &out
}

// longestEnd returns when a certificate ends that is issued now.
func (g *Grants) longestEnd(now time.Time) time.Time {
	longest := grants.DefaultLifetime
	for _, g := range g.Config.Grants {
		if g.Certificate != nil {
			longest = max(longest, g.Certificate.Lifetime())
		}
	}
	return now.Add(longest)
}

func (n *Node) skipIssues(until time.Time, keep time.Duration) *Node {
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
