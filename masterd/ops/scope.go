package ops

import (
	"math"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// DescribePresentScope describes the access of a person who is limited to some nodes (a scope). It
// returns the nodes and grants that the person can currently access, and the nodes that match the scope
// but are excluded. The lists are not truncated. They are empty for a person without a scope.
func DescribePresentScope(s *state.State, a *state.Admin, now time.Time) wire.Scope {
	return DescribeScope(roles.CompareNodeAccess(s, a, a, now), math.MaxInt)
}

// DescribeScope converts a description of a person's access to nodes into its API representation. Each
// list is truncated to the given length.
func DescribeScope(c roles.NodeAccess, limit int) wire.Scope {
	out := wire.Scope{
		NodeCount:     c.After,
		Nodes:         append([]cluster.Name{}, c.Nodes[:min(len(c.Nodes), limit)]...),
		ExcludedCount: len(c.Excluded),
		Excluded:      []wire.ExcludedNode{},
		GrantCount:    len(c.Grants),
		Grants:        append([]string{}, c.Grants[:min(len(c.Grants), limit)]...),
	}

	for _, n := range c.Excluded[:min(len(c.Excluded), limit)] {
		out.Excluded = append(out.Excluded, wire.ExcludedNode{
			Node:     n.Name,
			Selector: n.Selector,
			Reason:   string(n.Reason),
			Detail:   n.Reason.Describe(),
			Remedy:   n.Reason.FormatRemedy(n.Name),
		})
	}
	return out
}
