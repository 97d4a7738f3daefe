package state

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// exemptCandidate says why the mark of an overruled map is not taken over yet.
const exemptCandidate = "the node is a master candidate"

// listRestoredLimits returns the scope of a listed person, and the options of the security keys.
func (s *State) listRestoredLimits(a *Admin, p *candmap.Person, places NodePlaces) []Returned {
	out := []Returned{{Kind: ReturnedScope, Name: a.Name}}
	if nodes, scoped := s.ResolveNodes(a); scoped {
		out[0].Reach = places.makeReach(nodes)
	}
	for _, k := range p.SSH {
		if k.IsSecurityKey() {
			out = append(out, Returned{Kind: ReturnedOptions, Name: a.Name, Value: k.Fingerprint(), Options: p.Options.Find(k)})
		}
	}
	return out
}

// listNodeTable returns the table for the record of a recovery. It begins with the last one if
// a scope is still suspended by that.
func (s *State) listNodeTable() (table NodeTable) {
	if slices.ContainsFunc(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedScope }) {
		table = s.Recovered.Nodes
	}
	var ids []cluster.NodeID
	for _, n := range s.sortedIDs(func(*Node) bool { return true }) {
		ids = append(ids, n.UUID)
	}
	return table.addNodes(ids, func(cluster.NodeID) bool { return true })
}

// identifyScope returns what identifies the selectors of a person. c may be nil.
func identifyScope(c *Scope) string {
	if c == nil {
		return ScopeAll
	}
	return digestText(fmt.Append(nil, c.Tags, c.Nodes))
}

// identifyOptions returns the fingerprint of a key and its options, or "" if the person lacks the
// key. value begins with the fingerprint.
func identifyOptions(a *Admin, value string) string {
	key, _, _ := strings.Cut(value, " ")
	if !hasKey(a.SSH, key) {
		return ""
	}
	return strings.TrimSpace(key + " " + a.Options[key].String())
}

// nameKey returns the fingerprint of the key that an entry of the kind ReturnedOptions is about.
func (r *Returned) nameKey() string {
	key, _, _ := strings.Cut(r.Value, " ")
	return key
}

// findNarrowerScope reports whether the map may give a person fewer nodes, and sets those of r to the map's.
func (c comparison) findNarrowerScope(r *Returned) bool {
	restored := r.Reach
	r.Reach = c.reach[r.Name]
	return !r.covers(restored) || r.OtherSelectors
}

// hadOtherSelectors reports whether root had changed the scope of a person. Even if the nodes are the
// same, a selector that root had taken away may open one later.
func (s *State) hadOtherSelectors(c comparison, name string) bool {
	a := s.Admin(name)
	return s.FeatureLevel >= LevelInventory && a != nil && a.Scope != nil && c.Roster != nil && c.reach[name].Scoped && !c.hashes.has(describeScopeAccess(a))
}

// findStricterOptions reports whether a person's entry demands more of a key, and sets the options
// of r to the entry's.
func findStricterOptions(r *Returned, p *candmap.Person) bool {
	restored := r.Options
	r.Options = p.Options[r.nameKey()]
	return hasKey(p.SSH, r.nameKey()) && demandsMore(r.Options, restored)
}

// restrictOptions returns the options of a person with all that r demands of its key.
func (r *Returned) restrictOptions(p *candmap.Person) cluster.OptionsByKey {
	i := slices.IndexFunc(p.SSH, func(k cluster.SSHKey) bool { return k.Fingerprint() == r.nameKey() })
	if i < 0 {
		return p.Options
	}
	o := p.Options.Find(p.SSH[i])
	o.NoTouchRequired = o.NoTouchRequired && r.Options.NoTouchRequired
	o.VerifyRequired = o.VerifyRequired || r.Options.VerifyRequired
	return p.Options.With(p.SSH[i], o)
}

// isScoped reports whether a person has a scope, or is limited to that of an overruled map.
func (s *State) isScoped(a *Admin) bool {
	return a.Scope != nil || s.IsSuspended(ReturnedScope, a.Name)
}

// ResolveNodes returns the sorted nodes that the SSH keys of a person open, without those that a
// suspension takes away. If scoped is false, they open all nodes.
func (s *State) ResolveNodes(a *Admin) (nodes []cluster.NodeID, scoped bool) {
	scoped = a.Scope != nil
	if scoped {
		nodes = s.ResolveScope(a.Scope)
	}
	for _, r := range s.ListSuspended(HolderPerson, a.Name) {
		if r.Kind != ReturnedScope {
			continue
		}
		allowed := s.listReached(r.Reach)
		if !scoped {
			nodes = s.ResolveScope(&Scope{Nodes: allowed})
			scoped = true
		}
		nodes = selectRecords(nodes, func(id cluster.NodeID) bool {
			_, ok := slices.BinarySearchFunc(allowed, id, CompareID)
			return ok
		})
	}
	return nodes, scoped
}

// listReached returns the sorted nodes of a set in the record of the last recovery.
func (s *State) listReached(r Reach) (nodes []cluster.NodeID) {
	for i, id := range s.Recovered.Nodes {
		if r.Has(i) {
			nodes = append(nodes, id)
		}
	}
	slices.SortFunc(nodes, CompareID)
	return nodes
}

// isScopeRepeated reports whether a person's own scope has no node that the overruled map did not give.
func (s *State) isScopeRepeated(r *Returned) bool {
	a := s.Admin(r.Name)
	if a.Scope == nil || r.OtherSelectors {
		return false
	}
	places := s.indexRecoveredNodes()
	return !slices.ContainsFunc(s.MatchScope(a.Scope), func(m ScopeMatch) bool {
		return (m.Excluded == "" || m.Excluded == ExcludedCandidateState) && !r.Has(places.Find(m.Node.UUID))
	})
}

// indexRecoveredNodes returns the places of the nodes in the sets of returned access.
func (s *State) indexRecoveredNodes() NodePlaces {
	if s.HasRecoveryRecord() {
		return s.Recovered.Nodes.IndexPlaces()
	}
	return s.listNodeTable().IndexPlaces()
}

// findLostMarks returns the nodes that an overruled map marks, and that the recovery did not know as marked.
func (s *State) findLostMarks(o *Overruled) (found []Returned) {
	first := s.FindRecovery(o.Map.Epoch)
	entry, _ := s.findBasis(first)
	basis, err := candmap.DecodeMap(entry.Payload)
	if err != nil { // the chain has dropped it
		basis = first
	}
	exemption := exemptCandidate // until takeOverMarks finds that it is none
	if !s.HasRecoveryRecord() {
		exemption = exemptNoRecord
	}
	for _, id := range o.Map.ScopeNodes {
		if n := s.Nodes[id]; n != nil && !n.WasScoped && !first.IsScopeNode(id) && !basis.IsScopeNode(id) {
			found = append(found, Returned{Kind: ReturnedMark, Node: id, Value: identifyOfNode(n, ReturnedMark), Map: o.Map.At(), Spared: exemption})
		}
	}
	return found
}

// takeOverMarks marks the nodes that an overruled map had marked. A candidate is marked when it
// has lost its role.
func (d *draft) takeOverMarks(found []Returned) {
	for i, r := range found {
		old := d.Nodes[r.Node]
		if r.Kind != ReturnedMark || r.Spared != exemptCandidate || old == nil || old.Flags.MasterCandidate {
			continue
		}
		n := *old
		n.WasScoped = true
		n.WasCandidate = false
		n.Flags.MasterCapable = false
		if n.Isolation == IsolationEnding {
			n.Isolation = ""
		}
		n.MTime = d.now
		n.Serial++
		d.putNode(&n)
		found[i].Spared = ""
	}
}

// followLostMarks takes over the marks that are due. That changes roles, so it must run before
// the grants follow the nodes.
func (d *draft) followLostMarks() {
	if slices.ContainsFunc(d.ListReturned(), func(r Returned) bool { return r.Spared == exemptCandidate }) {
		d.takeOverMarks(d.copyRecovered().Returned)
	}
}

func (s *State) hasReturnedMark(node cluster.NodeID) bool {
	return slices.ContainsFunc(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedMark && r.Node == node })
}

func (r *Returned) describeMark() string {
	status := "the node is marked again, and is not master capable"
	if !r.IsSuspended() {
		status = "it is not marked again, because " + r.Spared + ". Whatever that person left on it is root on all nodes"
	}
	return fmt.Sprintf("by map %s, which the recovery did not know, a scoped person was root on it; %s", r.Map, status)
}
