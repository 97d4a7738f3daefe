package state

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// facts returns the properties of the node that determine which grants it receives. A node that a
// recovery demoted keeps the grants of a candidate, but see State.IsWithheldUntilPromotion. A node that
// Ganeti has removed is treated as offline, and receives nothing.
func (n *Node) facts() grants.Facts {
	flags := n.Flags
	flags.MasterCandidate = flags.MasterCandidate || n.WasCandidate
	flags.Offline = flags.Offline || n.Ganeti.Role == cluster.GanetiRemoved
	return grants.FactsOf(n.Name, n.Addresses, flags, n.Tags)
}

// followFacts updates Node.Confirmed, the properties that the administrator has approved for grants, on
// each node that the command has changed.
func (d *draft) followFacts(before *State) {
	if d.FeatureLevel < LevelGrants || !d.ownNodes {
		return
	}
	for id, n := range d.Nodes {
		if old := before.Nodes[id]; old != n {
			// The pointers differ, so n is the draft's own copy and may be modified.
			n.followFacts(old, !d.remote, d.FeatureLevel)
		}
	}
}

// followFacts updates n.Confirmed, the properties that the administrator has approved for grants, after
// a change of the node. old is the node before the change, or nil if it is new. byRoot is false if the
// change came over the remote API.
func (n *Node) followFacts(old *Node, byRoot bool, level int) {
	if old == nil {
		if !byRoot {
			n.withholdGrants()
		}
		return
	}

	from, now := old.facts(), n.facts()
	another := old.Incarnation != n.Incarnation
	if (another && !byRoot) || (!n.HeldGrants.IsZero() && (another || (level < LevelVerbatim && !from.Within(&now)))) {
		n.withholdGrants()
		return
	}

	next := from
	if n.Confirmed != nil {
		next = *n.Confirmed
	}
	next = next.Changed(&from, &now, byRoot)
	n.Confirmed = &next
	if next.Equal(&now) {
		n.Confirmed = nil
	}
}

// confirmTags records the given tags as approved in n.Confirmed if root on the master is setting them.
// This includes tags that the node already has. A node that somebody else added to the cluster is
// skipped, because that node must first be confirmed as a whole.
//
// Call confirmTags after linkJob, which determines whether the request came over the remote API.
func (d *draft) confirmTags(n *Node, tags []string) {
	if d.FeatureLevel < LevelScopes || d.isRemote() || n.Confirmed == nil || !slices.Contains(n.Confirmed.Selectors, grants.ToAll) {
		return
	}
	next := *n.Confirmed
	selectors := make([]string, len(tags))
	for i, t := range tags {
		selectors[i] = grants.ToTag + t
	}
	next.Selectors = mergeTags(next.Selectors, selectors, nil)
	n.Confirmed = &next
}

// certifies reports whether the first node's service certificates contain the name or an address of the
// second node. That happens if the name or address used to belong to the first node, and the
// administrator has not yet confirmed the change.
func (s *State) certifies(n, other *Node) bool {
	c := n.Confirmed
	return c != nil && len(s.GrantsOf(n.UUID).Items) > 0 &&
		(c.Name == other.Name || slices.ContainsFunc(c.Addresses, func(a netip.Addr) bool { return slices.Contains(other.Addresses, a) }))
}

// withholdGrants withholds all grants from the node until the administrator confirms them.
func (n *Node) withholdGrants() {
	n.HeldGrants = cluster.Digest{}
	n.Confirmed = &grants.Facts{Name: n.Name, Addresses: n.Addresses, Selectors: []string{}}
}
