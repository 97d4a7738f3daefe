package state

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// A map has the nodes of each scope, but neither selectors nor tags. Those of an older state
// count only if they select exactly the nodes of the newest map.

// adoptMarks takes from the newest map which nodes are marked. An older state does not prove
// that a node is still isolated, unless the map marks the same machine.
func (d *draft) adoptMarks(m *candmap.Map, old map[cluster.NodeID]*Node) {
	inScope := map[cluster.NodeID]bool{}
	for i := range m.ScopedPeople {
		for _, id := range m.ListNodesOf(&m.ScopedPeople[i]) {
			inScope[id] = true
		}
	}
	for id, n := range d.Nodes { // copies, made by adoptNode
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

// dropPendingIsolation makes root confirm again the nodes that have yet to report. No map shows
// whether root has since taken away the tags by which they would enter a scope.
func (d *draft) dropPendingIsolation() {
	for _, old := range d.sortedIDs(func(n *Node) bool { return n.Isolation == IsolationConfirmed }) {
		n := *old
		n.Isolation = ""
		d.putNode(&n)
	}
}

// markRemoved returns a node that is about to be removed, with the mark if a later map has it.
func markRemoved(n *Node, later []*candmap.Map) *Node {
	c := *n
	c.WasScoped = n.WasScoped || slices.ContainsFunc(later, func(m *candmap.Map) bool { return m.IsScopeNode(n.UUID) })
	return &c
}

// listLaterMaps returns the maps of the chain that follow the newest one of the older state.
func (d *draft) listLaterMaps() (list []*candmap.Map) {
	for _, e := range d.After(d.headMap.At()) {
		if m, err := candmap.DecodeMap(e.Payload); err == nil { // the chain was checked
			list = append(list, m)
		}
	}
	return list
}

// adoptScope returns the scope of a person whose record has changed since an older state, which
// may lack the person. It is nil only if the newest map gives the person all nodes.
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

// adoptUnlistedScope is adoptScope for a person whom the newest map does not list. The scope limits
// the keys that root adds later, so one that has changed becomes the scope without nodes.
func adoptUnlistedScope(old *Admin, known hashSet) *Scope {
	if old.Scope == nil || known.has(describeScopeAccess(old)) {
		return old.Scope
	}
	return new(Scope)
}

// dropScopedPowers takes from scoped people what they cannot have. The newest map confirms it if
// only a suspension gave them their scope. The lists must be copies.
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

// pinScopes replaces selectors with the nodes of the newest map, if they select other ones.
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

// ListScopeWarnings says what root must know about the scopes of next, the result of a recovery
// from s with the newest map.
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

// findMarkedMachine returns the marked node whose host key the master of a recovery has, or
// the removed one whose address it has. A recovery refuses the name of a marked node.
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

// describePinned tells root how to give a person selectors again. old may be nil.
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

// listExcludedSince names the nodes that a recovery from an older state keeps out of scopes until
// root confirms them.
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
