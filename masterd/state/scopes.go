package state

import (
	"maps"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// LevelScopes is the level from which a map can have format 4.
const LevelScopes = 7

// MaxScopes is how many different scopes people can be given.
const MaxScopes = 32

// Scope selects the nodes on which a person is root. A node is selected by any of the entries.
type Scope struct {
	Tags  []string         `json:"tags,omitempty"`  // sorted
	Nodes []cluster.NodeID `json:"nodes,omitempty"` // sorted; they stay selected under a new name
}

// Isolation says how far a node with master_capable=no is known to lack a candidate's powers.
type Isolation string

// The steps of isolation. The zero value: root has not confirmed master_capable=no.
const (
	IsolationConfirmed Isolation = "confirmed" // the node has yet to report that it has no candidate's state
	IsolationComplete  Isolation = "complete"  // the node can be in a scope
	// IsolationEnding follows when root makes a marked node master capable. The node cannot be a
	// candidate until it has acknowledged a map without its mark, and so ended all scoped sessions.
	IsolationEnding Isolation = "ending"
)

// Exclusion says why a scope gives no access to a node that it selects.
type Exclusion string

// The reasons. The zero value: the node is in the scope.
const (
	ExcludedCapable         Exclusion = "master-capable"
	ExcludedUnconfirmedFlag Exclusion = "flag-unconfirmed" // root has not confirmed master_capable=no
	ExcludedCandidateState  Exclusion = "candidate-state"  // the node may still have a candidate's state
	ExcludedUnconfirmed     Exclusion = "unconfirmed"      // root has not confirmed the tag, or the machine
)

// ScopeMatch is a node that a scope selects.
type ScopeMatch struct {
	Node     *Node
	Selector string // the one that selects it, as ListSelectors writes it
	Excluded Exclusion
}

// Equal reports whether two scopes have the same selectors. Either may be nil.
func (c *Scope) Equal(o *Scope) bool {
	if c == nil || o == nil {
		return c == o
	}
	return slices.Equal(c.Tags, o.Tags) && slices.Equal(c.Nodes, o.Nodes)
}

// ListSelectors returns a scope as tag:TAG, node:NAME and removed-node:NAME, or as ScopeNone. c may be nil.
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

// MatchScope returns the nodes that a scope selects, by UUID. Offline nodes are among them.
func (s *State) MatchScope(c *Scope) (matches []ScopeMatch) {
	for _, n := range s.Nodes {
		if m, ok := c.MatchNode(n); ok {
			matches = append(matches, m)
		}
	}
	slices.SortFunc(matches, func(a, b ScopeMatch) int { return CompareID(a.Node.UUID, b.Node.UUID) })
	return matches
}

// MatchNode reports whether the scope selects a node, and how.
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

// findSelector returns a selector that selects a node, or "". It prefers one that root has confirmed.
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

// makeKey returns a text that only equal scopes share. Tags contain no spaces.
func (c *Scope) makeKey() string {
	key := []byte(strings.Join(c.Tags, " ") + "\n")
	for _, id := range c.Nodes {
		key = append(key, id[:]...)
	}
	return string(key)
}

// indexScopes returns the different scopes of all people, by their keys.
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

// markScopeNodes marks the nodes that are in a scope. It must run before Derive.
func (d *draft) markScopeNodes() {
	scopes := slices.Collect(maps.Values(d.indexScopes()))
	for _, old := range d.sortedIDs(func(n *Node) bool { return n.Isolation == IsolationComplete && !n.WasScoped }) {
		if slices.ContainsFunc(scopes, func(c *Scope) bool { return c.covers(old) }) {
			n := *old
			n.WasScoped = true
			d.putNode(&n)
		}
	}
}

// addScopes gives a map the marked nodes and the scoped people. It resolves equal scopes once.
func (s *State) addScopes(m *candmap.Map) {
	marked := s.sortedIDs(func(n *Node) bool { return n.WasScoped })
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

// selectNodes returns those of the nodes to which the scope gives access.
func (c *Scope) selectNodes(among []*Node) (ids []cluster.NodeID) {
	for _, n := range among {
		if c.covers(n) {
			ids = append(ids, n.UUID)
		}
	}
	return ids
}
