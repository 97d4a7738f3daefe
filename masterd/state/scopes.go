package state

import (
	"maps"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// LevelScopes is the feature level from which people can be limited to a scope, which needs format 4 of
// the candidate map.
const LevelScopes = 7

// MaxScopes is how many different scopes people can be given.
const MaxScopes = 32

// Scope selects the nodes on which a person is root. A node is selected if it has any of Tags or is in
// Nodes.
type Scope struct {
	Tags  []string         `json:"tags,omitempty"`  // sorted
	Nodes []cluster.NodeID `json:"nodes,omitempty"` // sorted; a node stays selected when it is renamed
}

// Isolation tracks how far a node with master_capable=no has been verified to have none of a master
// candidate's powers. Only a completely isolated node can be in a scope.
type Isolation string

// The phases of isolation. The zero value means that the administrator has not confirmed
// master_capable=no.
const (
	IsolationConfirmed Isolation = "confirmed" // the node has yet to report that it holds no candidate's keys or data
	IsolationComplete  Isolation = "complete"  // the node can be in a scope

	// IsolationEnding applies to a node on which people with a scope could be root. The phase begins
	// when the administrator makes the node master capable, which clears Node.WasScoped. Before the
	// node can become a candidate, it must acknowledge a map with this change. The acknowledgment shows
	// that the node has ended the sessions of these people.
	IsolationEnding Isolation = "ending"
)

// Exclusion says why a scope gives no access to a node that it selects.
type Exclusion string

// The reasons for an exclusion. The zero value means that the node is not excluded.
const (
	ExcludedCapable         Exclusion = "master-capable"
	ExcludedUnconfirmedFlag Exclusion = "flag-unconfirmed" // the administrator has not confirmed master_capable=no
	ExcludedCandidateState  Exclusion = "candidate-state"  // the node may still hold a candidate's keys or data
	ExcludedUnconfirmed     Exclusion = "unconfirmed"      // the administrator has not confirmed the tag or the machine
)

// ScopeMatch is a node that a scope selects.
type ScopeMatch struct {
	Node     *Node
	Selector string // the selector that matches Node, in the format of ListSelectors
	Excluded Exclusion
}

// Equal reports whether two scopes have the same selectors. Either may be nil.
func (c *Scope) Equal(o *Scope) bool {
	if c == nil || o == nil {
		return c == o
	}
	return slices.Equal(c.Tags, o.Tags) && slices.Equal(c.Nodes, o.Nodes)
}

// ListSelectors returns the selectors of scope c as strings of the forms "tag:TAG", "node:NAME" and
// "removed-node:NAME". It returns just ScopeNone for an empty scope, and nil if c is nil.
func (s *State) ListSelectors(c *Scope) (list []string) {
	if c == nil {
		return nil
	}
	if len(c.Tags)+len(c.Nodes) == 0 {
		return []string{ScopeNone}
	}

	for _, t := range c.Tags {
		list = append(list, grants.ToTag+t)
	}
	for _, id := range c.Nodes {
		list = append(list, s.describeNodeRef(id))
	}
	return list
}

// MatchScope returns the nodes that scope c selects, sorted by UUID. It includes offline nodes.
func (s *State) MatchScope(c *Scope) (matches []ScopeMatch) {
	for _, n := range s.Nodes {
		if m, ok := c.MatchNode(n); ok {
			matches = append(matches, m)
		}
	}
	slices.SortFunc(matches, func(a, b ScopeMatch) int { return CompareID(a.Node.UUID, b.Node.UUID) })
	return matches
}

// MatchNode reports whether the scope selects n. If so, the ScopeMatch holds the matching selector and
// any reason why the scope still gives no access to the node.
func (c *Scope) MatchNode(n *Node) (_ ScopeMatch, ok bool) {
	selector, confirmed := c.findSelector(n)
	m := ScopeMatch{Node: n, Selector: selector}
	switch {
	case n.Flags.MasterCapable:
		m.Excluded = ExcludedCapable
	case n.Isolation == IsolationConfirmed:
		m.Excluded = ExcludedCandidateState
	case n.Isolation != IsolationComplete:
		m.Excluded = ExcludedUnconfirmedFlag
	case !confirmed:
		m.Excluded = ExcludedUnconfirmed
	}
	return m, selector != ""
}

// findSelector returns one of the scope's selectors that matches n, or "" if none does. The second
// result is true if the match relies on a tag or machine that the administrator has confirmed.
// Confirmed matches are preferred.
func (c *Scope) findSelector(n *Node) (selector string, confirmed bool) {
	isConfirmed := func(fact string) bool { return n.Confirmed == nil || slices.Contains(n.Confirmed.Selectors, fact) }
	if _, ok := slices.BinarySearchFunc(c.Nodes, n.UUID, CompareID); ok {
		selector, confirmed = OriginNode+string(n.Name), isConfirmed(grants.ToAll)
	}
	for _, t := range c.Tags {
		if _, ok := slices.BinarySearch(n.Tags, t); ok && !confirmed {
			selector, confirmed = grants.ToTag+t, isConfirmed(grants.ToTag+t)
		}
	}
	return selector, confirmed
}

// ResolveScope returns the sorted nodes to which a scope gives access.
func (s *State) ResolveScope(c *Scope) (nodes []cluster.NodeID) {
	for _, m := range s.MatchScope(c) {
		if m.Excluded == "" {
			nodes = append(nodes, m.Node.UUID)
		}
	}
	return nodes
}

// makeKey returns a string that is the same for two scopes exactly if they are equal. Spaces are safe
// as separators, because tags contain none.
func (c *Scope) makeKey() string {
	key := []byte(strings.Join(c.Tags, " ") + "\n")
	for _, id := range c.Nodes {
		key = append(key, id[:]...)
	}
	return string(key)
}

// indexScopes returns the distinct scopes of all people, keyed by the result of makeKey.
func (s *State) indexScopes() map[string]*Scope {
	scopes := map[string]*Scope{}
	for i := range s.Admins {
		if c := s.Admins[i].Scope; c != nil {
			scopes[c.makeKey()] = c
		}
	}
	return scopes
}

// covers reports whether the scope gives access to a node.
func (c *Scope) covers(n *Node) bool {
	m, ok := c.MatchNode(n)
	return ok && m.Excluded == ""
}

// markScopeNodes sets WasScoped on the nodes that are in a scope. It must run before Derive, which
// builds the map's scopes from the nodes with that flag.
func (d *draft) markScopeNodes() {
	scopes := slices.Collect(maps.Values(d.indexScopes()))
	for _, old := range d.selectNodesByID(func(n *Node) bool { return n.Isolation == IsolationComplete && !n.WasScoped }) {
		if slices.ContainsFunc(scopes, func(c *Scope) bool { return c.covers(old) }) {
			n := *old
			n.WasScoped = true
			d.putNode(&n)
		}
	}
}

// addScopes adds to m the nodes that are or were in a scope, and the people who have a scope. If
// several people have equal scopes, their nodes are computed only once.
func (s *State) addScopes(m *candmap.Map) {
	marked := s.selectNodesByID(func(n *Node) bool { return n.WasScoped })
	for _, n := range marked {
		m.ScopeNodes = append(m.ScopeNodes, n.UUID)
	}

	numbers := map[string]int{}
	for i := range s.Admins {
		a := &s.Admins[i]
		if !s.isScoped(a) {
			continue
		}

		p, ok := s.makeEntry(a)
		if s.IsSuspended(ReturnedScope, a.Name) {
			if nodes, _ := s.ResolveNodes(a); ok {
				m.AddScopedPerson(p, nodes)
			}
			continue
		}

		key := a.Scope.makeKey()
		if number, known := numbers[key]; ok && known {
			m.ScopedPeople = append(m.ScopedPeople, candmap.ScopedPerson{Person: p, Scope: number})
		} else if ok {
			m.AddScopedPerson(p, a.Scope.selectNodes(marked))
			numbers[key] = m.ScopedPeople[len(m.ScopedPeople)-1].Scope
		}
	}
}

// selectNodes returns the IDs of those given nodes to which the scope gives access.
func (c *Scope) selectNodes(among []*Node) (ids []cluster.NodeID) {
	for _, n := range among {
		if c.covers(n) {
			ids = append(ids, n.UUID)
		}
	}
	return ids
}
