package state

import (
	"slices"

	"rolekey/cluster"
)

// ScopedAccess is a person whose scope selects a node.
type ScopedAccess struct {
	Admin *Admin
	ScopeMatch
}

// ListScopedAccess returns the people with SSH keys whose scope selects n, sorted by name. n may differ
// from the node that s stores.
func (s *State) ListScopedAccess(n *Node) (list []ScopedAccess) {
	for i := range s.Admins {
		if a := &s.Admins[i]; a.Scope != nil && len(a.SSH) > 0 {
			if m, ok := a.Scope.MatchNode(n); ok {
				list = append(list, ScopedAccess{a, m})
			}
		}
	}
	return list
}

// listWithheld returns the people whose scope selects n, but who get access only when the administrator
// confirms the node.
func (s *State) listWithheld(n *Node) []ScopedAccess {
	if n.Confirmed == nil {
		return nil
	}
	return slices.DeleteFunc(s.ListScopedAccess(n), func(a ScopedAccess) bool { return a.Excluded != ExcludedUnconfirmed })
}

// ListWithheldPeople returns the names of the people with a scope who gain root access to n when the
// administrator confirms the node.
func (s *State) ListWithheldPeople(n *Node) (names []string) {
	for _, a := range s.listWithheld(n) {
		names = append(names, a.Admin.Name)
	}
	return names
}

// ListWithheldSelectors returns the sorted scope selectors through which people gain root access to n
// when the administrator confirms the node.
func (s *State) ListWithheldSelectors(n *Node) (selectors []string) {
	for _, a := range s.listWithheld(n) {
		selectors = append(selectors, a.Selector)
	}
	slices.Sort(selectors)
	return slices.Compact(selectors)
}

// checkNamedNodes refuses to add a node to a scope while the node has a name that the administrator has
// not confirmed. Otherwise a user of the remote API could, by renaming nodes, decide which node the
// administrator's selector "node:NAME" refers to.
func (d *draft) checkNamedNodes(before *State) error {
	for _, a := range d.Admins {
		if a.Scope == nil {
			continue
		}
		for _, id := range a.Scope.Nodes {
			if n := d.Nodes[id]; n != nil && n.Confirmed != nil && n.Confirmed.Name != n.Name && !before.namesNode(a.Name, id) {
				return conflict("node %s was renamed from %s over the remote API, so no scope can name it yet", n.Name, n.Confirmed.Name).
					WithHint("if that is right, run on the master, as root: gnt-cluster grants confirm %s", n.Name)
			}
		}
	}
	return nil
}

// namesNode reports whether the scope of person lists the node id explicitly, rather than by a tag.
func (s *State) namesNode(person string, id cluster.NodeID) bool {
	a := s.Admin(person)
	return a != nil && a.Scope != nil && slices.Contains(a.Scope.Nodes, id)
}
