package state

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// This file restores people's scopes during a recovery. A map lists the nodes of each scope, but
// contains neither the scope's selectors nor the nodes' tags. So the selectors from an older state are
// kept only if they select exactly the nodes that the newest map lists.

// adoptMarks sets each node's WasScoped and Isolation from m, the newest map, during a recovery. old
// holds the nodes of the outdated state. That state does not prove that a node is still isolated, so a
// node is treated as isolated only if m has it in a scope, or marks the same incarnation as having been
// in one.
func (d *draft) adoptMarks(m *candmap.Map, old map[cluster.NodeID]*Node) {
	inScope := map[cluster.NodeID]bool{}
	for i := range m.ScopedPeople {
		for _, id := range m.ListNodesOf(&m.ScopedPeople[i]) {
			inScope[id] = true
		}
	}

	for id, n := range d.Nodes { // the nodes may be modified, because adoptNode has copied them
		marked := m.IsScopeNode(id)
		same := old[id] != nil && old[id].Incarnation == n.Incarnation
		hadPeople := n.mayHaveScopedPeople()
		n.WasScoped = marked || (n.WasScoped && !n.Flags.MasterCapable)
		n.WasCandidate = n.WasCandidate && !n.WasScoped

		n.Isolation = ""
		switch {
		case inScope[id] || (marked && same):
			n.Isolation = IsolationComplete
		case hadPeople && !n.WasScoped && n.Keys == nil:
			n.Isolation = IsolationEnding
		}
	}
}

// dropPendingIsolation resets, during a recovery, the nodes that were about to become eligible for
// scopes (IsolationConfirmed), so that the administrator must confirm them again. No map shows whether
// the administrator has since removed the tags by which they would enter a scope.
func (d *draft) dropPendingIsolation() {
	for _, old := range d.selectNodesByID(func(n *Node) bool { return n.Isolation == IsolationConfirmed }) {
		n := *old
		n.Isolation = ""
		d.putNode(&n)
	}
}

// markRemoved returns a copy of n, a node that a recovery is about to remove. The copy has WasScoped
// set if n has, or if any map in later marks the node as having been in a scope.
func markRemoved(n *Node, later []*candmap.Map) *Node {
	c := *n
	c.WasScoped = n.WasScoped || slices.ContainsFunc(later, func(m *candmap.Map) bool { return m.IsScopeNode(n.UUID) })
	return &c
}

// listLaterMaps returns, during a recovery, the maps in the chain that are newer than the last map of
// the outdated state.
func (d *draft) listLaterMaps() (list []*candmap.Map) {
	for _, e := range d.After(d.headMap.At()) {
		if m, err := candmap.DecodeMap(e.Payload); err == nil { // cannot fail: the chain has been validated
			list = append(list, m)
		}
	}
	return list
}

// adoptScope returns the scope that a recovery gives to the named person, whose record has changed
// since the state was saved. old is the saved record, or nil. The saved scope is kept if its hash is in
// known; otherwise the scope lists the nodes from m, the newest map. The result is nil only if m gives
// the person access to all nodes.
func adoptScope(m *candmap.Map, name string, old *Admin, known hashSet) *Scope {
	p := m.FindScopedPerson(name)
	switch {
	case p == nil:
		return nil
	case old != nil && old.Scope != nil && known.has(describeScopeAccess(old)):
		return old.Scope
	}
	return &Scope{Nodes: m.ListNodesOf(p)}
}

// adoptUnlistedScope returns the scope that a recovery gives to a person whom the newest map does not
// list. If the hashes in known show that old.Scope has changed, it returns an empty scope rather than
// nil, because the scope also limits any keys that the administrator adds later.
func adoptUnlistedScope(old *Admin, known hashSet) *Scope {
	if old.Scope == nil || known.has(describeScopeAccess(old)) {
		return old.Scope
	}
	return new(Scope)
}

// dropScopedPowers removes what people with a scope must not have: recipient keys, and certificates
// with more than read permission. The newest map can confirm such access for a person whose scope came
// only from a suspension. d.Admins and d.RAPI.Admins are modified in place, so they must be copies.
func (d *draft) dropScopedPowers() {
	for i := range d.Admins {
		if a := &d.Admins[i]; a.Scope != nil {
			a.Recipient = ""
			d.RAPI.Admins = notEmpty(slices.DeleteFunc(d.RAPI.Admins, func(c RAPIAdmin) bool {
				return c.Name == a.Name && a.CheckScopedPowers(c.Permission) != nil
			}))
		}
	}
}

// pinScopes compares each person's scope with m, the newest map, during a recovery. If the scope
// selects different nodes than m lists for the person, it is replaced by an explicit list of the nodes
// from m.
func (d *draft) pinScopes(m *candmap.Map) {
	d.Admins = slices.Clone(d.Admins)
	for i, a := range d.Admins {
		if p := m.FindScopedPerson(a.Name); p != nil {
			if nodes := m.ListNodesOf(p); a.Scope == nil || !slices.Equal(d.ResolveScope(a.Scope), nodes) {
				d.Admins[i].Scope, d.Admins[i].Changed = &Scope{Nodes: nodes}, d.now
			}
		}
	}
}

// ListScopeWarnings returns warnings for the administrator about people's scopes after a recovery. next
// is the state that was recovered from s, using the map newest.
func (s *State) ListScopeWarnings(next *State, newest *candmap.Map) (lines []string) {
	if name, ok := s.findMarkedMachine(next, newest); ok {
		lines = append(lines, fmt.Sprintf("This machine may be the former %s, on which a scoped person was root. If it is, "+
			"whatever that person left on it becomes root on all nodes. Install it anew first, or restore on another machine.", name))
	}
	for _, a := range next.Admins {
		if old := s.Admin(a.Name); a.Scope != nil && (old == nil || !a.Scope.Equal(old.Scope)) {
			lines = append(lines, s.describePinned(&a, old, newest))
		}
	}
	return append(lines, next.listExcludedSince(s, newest)...)
}

// findMarkedMachine checks whether the master of the recovered state next may be a machine that has
// been in a scope under another name, and returns that name. It compares the master's host keys with
// those of such nodes, and its addresses with those of such removed nodes. Names need no comparison,
// because a recovery refuses the name of a node that has been in a scope.
func (s *State) findMarkedMachine(next *State, newest *candmap.Map) (_ cluster.Name, ok bool) {
	master := next.Nodes[next.Master]
	isMaster := func(c candmap.Candidate) bool { return c.UUID == master.UUID && c.Incarnation == master.Incarnation }
	if slices.ContainsFunc(newest.Candidates, isMaster) { // the machine is a candidate already
		return "", false
	}

	for _, n := range s.SortedNodes() {
		sharesKey := slices.ContainsFunc(n.HostKeys, func(k cluster.SSHKey) bool { return slices.ContainsFunc(master.HostKeys, k.Equal) })
		if (n.WasScoped || newest.IsScopeNode(n.UUID)) && sharesKey {
			return n.Name, true
		}
	}

	for _, m := range next.Revocations.Machines {
		if next.IsMarked(m.Name) && slices.ContainsFunc(m.Addresses, func(a netip.Addr) bool { return slices.Contains(master.Addresses, a) }) {
			return m.Name, true
		}
	}
	return "", false
}

// describePinned returns a warning that a recovery has replaced the scope of a with an explicit list of
// nodes, and explains how to set selectors again. old is the person's record before the recovery, or
// nil.
func (s *State) describePinned(a, old *Admin, newest *candmap.Map) string {
	why := "the older state does not have the selectors"
	selectors := []string{"SELECTOR"}
	if old != nil && old.Scope != nil {
		why = "the selectors or tags of the older state are outdated"
		selectors = s.ListSelectors(old.Scope)
	}
	if len(selectors) > MaxScopeTags {
		selectors = []string{"SELECTOR"}
	}
	return fmt.Sprintf("The scope of %s names the %d node(s) that map %s gave, because %s. "+
		"Correct the tags (gnt-node list -o name,tags), and then: gnt-cluster admin modify %[1]s --on %[5]s",
		a.Name, len(a.Scope.Nodes), newest.At(), why, strings.Join(selectors, " --on "))
}

// listExcludedSince returns warnings that list the nodes which stay out of scopes until the
// administrator confirms them, because s was recovered from the outdated state older.
func (s *State) listExcludedSince(older *State, newest *candmap.Map) (lines []string) {
	var unconfirmed, notIsolated []string
	for _, n := range s.SortedNodes() {
		old := older.Nodes[n.UUID]
		if old != nil && old.Isolation != "" && n.Isolation == "" && !n.Flags.MasterCapable {
			notIsolated = append(notIsolated, string(n.Name))
		}
		if n.UUID != s.Master && len(listScopedOn(s.headMap, n.UUID)) < len(listScopedOn(newest, n.UUID)) && n.Confirmed != nil {
			unconfirmed = append(unconfirmed, string(n.Name))
		}
	}

	add := func(e Exclusion, names []string) {
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("Scopes leave out these nodes until you run %s: %s", e.FormatRemedy("NODE"), strings.Join(names, ", ")))
		}
	}
	add(ExcludedUnconfirmed, unconfirmed)
	if slices.ContainsFunc(s.Admins, func(a Admin) bool { return a.Scope != nil }) {
		add(ExcludedUnconfirmedFlag, notIsolated)
	}
	return lines
}
