package state

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// facts returns what decides which grants a node gets. A node that a recovery demoted keeps
// the grants of a candidate, because the master promotes it again. A node that Ganeti has
// removed gets nothing, like an offline one.
func (n *Node) facts() grants.Facts {
	flags := n.Flags
	flags.MasterCandidate = flags.MasterCandidate || n.WasCandidate
	flags.Offline = flags.Offline || n.Ganeti.Role == cluster.GanetiRemoved
	return grants.FactsOf(n.Name, n.Addresses, flags, n.Tags)
}

// followFacts updates what root has confirmed of the nodes that the command changed.
func (d *draft) followFacts(before *State) {
	if d.FeatureLevel < LevelGrants || !d.ownNodes {
		return
	}
	for id, n := range d.Nodes {
		if old := before.Nodes[id]; old != n { // so the draft owns n
			n.followFacts(old, !d.remote, d.FeatureLevel)
		}
	}
}

// followFacts updates what root has confirmed of a node that was old before; nil: it is new.
func (n *Node) followFacts(old *Node, byRoot bool, level int) {
	if old == nil {
		if !byRoot {
			n.distrust()
		}
		return
	}
	from, now := old.facts(), n.facts()
	another := old.Incarnation != n.Incarnation
	if (another && !byRoot) || (!n.HeldGrants.IsZero() && (another || (level < LevelVerbatim && !from.Within(&now)))) {
		n.distrust()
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

// confirmTags confirms the tags that root gives a node, also those that it has already. Of a node
// that others added, root must confirm all at once. Call it after linkJob.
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

// certifies reports whether a node gets certificates with a former name or address of its own
// that another node would have. Root has not confirmed the change that took those from the node.
func (s *State) certifies(n, other *Node) bool {
	c := n.Confirmed
	return c != nil && len(s.GrantsOf(n.UUID).Items) > 0 &&
		(c.Name == other.Name || slices.ContainsFunc(c.Addresses, func(a netip.Addr) bool { return slices.Contains(other.Addresses, a) }))
}

// distrust gives the node nothing until root confirms its grants.
func (n *Node) distrust() {
	n.HeldGrants = cluster.Digest{}
	n.Confirmed = &grants.Facts{Name: n.Name, Addresses: n.Addresses, Selectors: []string{}}
}
