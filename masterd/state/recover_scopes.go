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

// adoptMarks sets each node's WasScoped and Isolation when the cluster is recovered from an outdated
// state. The parameters m and old are the newest map and the nodes of the outdated state.
//
// An isolated node has none of a candidate's keys or data. The outdated state cannot prove that this is
// still true, so a node counts as isolated in only two cases:
//   - in the map, a person's scope gives access to the node;
//   - the map records such access in the past, and the node's incarnation is unchanged.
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

// dropPendingIsolation is called during a cluster recovery. It resets the nodes in the phase
// IsolationConfirmed, so that the administrator must confirm them again. These nodes were about to
// become accessible to the people whose scopes select them. The administrator may since have removed
// the selecting tags, and no map would show that.
func (d *draft) dropPendingIsolation() {
	for _, old := range d.selectNodesByID(func(n *Node) bool { return n.Isolation == IsolationConfirmed }) {
		n := *old
		n.Isolation = ""
		d.putNode(&n)
	}
}

// markRemoved returns a copy of n, a node that a cluster recovery is about to remove. It sets WasScoped
// in the copy if one of the given maps records that a person's scope has given access to the node.
// Otherwise the flag is unchanged.
func markRemoved(n *Node, later []*candmap.Map) *Node {
	c := *n
	c.WasScoped = n.WasScoped || slices.ContainsFunc(later, func(m *candmap.Map) bool { return m.IsScopeNode(n.UUID) })
	return &c
}

// listLaterMaps returns the maps that the cluster issued after this state was saved, as far as they are
// known. It is called while the cluster is being recovered from the saved state. At that point d.Chain
// already has the newer maps, but d.headMap is still the last saved map.
func (d *draft) listLaterMaps() (list []*candmap.Map) {
	for _, e := range d.After(d.headMap.At()) {
		if m, err := candmap.DecodeMap(e.Payload); err == nil { // cannot fail: the chain has been validated
			list = append(list, m)
		}
	}
	return list
}

// adoptScope chooses the named person's scope when the cluster is recovered from a saved state. It is
// used if the person has changed since the state was saved. m is the newest map, and the argument known
// holds the hashes from m's roster. The argument old is the person's saved record, or nil.
//
// The result is nil only if m gives the person access to all nodes. The saved scope is kept if the
// roster has its hash. Otherwise the result lists the person's nodes from m individually.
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

// adoptUnlistedScope chooses a person's scope during a cluster recovery if the newest map does not list
// the person. The parameters old and known are the person's saved record and the hashes from the
// newest roster. If the hashes show that the saved scope has changed, the result is an empty scope.
// A nil scope would give access to all nodes as soon as the administrator adds a key for the
// person.
func adoptUnlistedScope(old *Admin, known hashSet) *Scope {
	if old.Scope == nil || known.has(describeScopeAccess(old)) {
		return old.Scope
	}
	return new(Scope)
}

// dropScopedPowers removes what people with a scope must not have: recipient keys, and certificates
// with more than read permission. A cluster recovery can produce this combination. A suspension may
// have limited a person to certain nodes in the newest map, and the recovery turns that limit into a
// scope.
//
// d.Admins and d.RAPI.Admins are modified in place, so they must be copies.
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

// pinScopes is called when the cluster is recovered from an outdated state. It ensures that people who
// are limited to some nodes get the nodes that m, the newest map, lists for them. If a person's saved
// scope selects different nodes, the scope is replaced by an explicit list of the nodes from m.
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

// ListScopeWarnings returns warnings for the administrator about people's scopes after a recovery from
// s. The parameters next and newest are the recovered state and the newest map that the recovery
// used.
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

// findMarkedMachine checks whether the cluster is being recovered on a machine on which a person with a
// scope may have been root. If so, it returns the machine's former node name. The parameters next
// and newest are the recovered state and the newest map.
//
// Such nodes are marked with WasScoped. The new master's host keys are compared with those of marked
// nodes, and its addresses with those of marked nodes that were removed. Names need no comparison,
// because a recovery refuses the name of a marked node.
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

// describePinned returns a warning that a cluster recovery has replaced a person's scope with an
// explicit list of nodes. The warning explains how to set selectors again. The parameters a and old
// are the person's records after and before the recovery; old may be nil.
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

// listExcludedSince returns warnings for s, a state that was recovered from the given outdated state.
// The warnings list the nodes that the administrator must confirm before people's scopes give access to
// these nodes.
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
			lines = append(lines, fmt.Sprintf("Scopes leave out these nodes (if the access is intended, run %s): %s", e.FormatRemedy("NODE"), strings.Join(names, ", ")))
		}
	}
	add(ExcludedUnconfirmed, unconfirmed)
	if slices.ContainsFunc(s.Admins, func(a Admin) bool { return a.Scope != nil }) {
		add(ExcludedUnconfirmedFlag, notIsolated)
	}
	return lines
}
