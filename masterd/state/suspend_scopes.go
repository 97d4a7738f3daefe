package state

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// exemptCandidate is a value of Returned.Exemption. It is used if a cluster recovery has lost a node's
// WasScoped flag and the node is a master candidate. The flag cannot be restored while the node has
// that role.
const exemptCandidate = "the node is a master candidate"

// listRestoredLimits returns one person's entries for the list of access that a cluster recovery
// restores. There is one entry for the person's scope, and one for the options of each security key. p
// is the person's entry in the candidate map.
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

// listNodeTable returns the table of all nodes for Recovered.Nodes. Entries about scopes from the
// previous recovery may still await the administrator's decision. Their node bitmaps refer to the
// previous table, so in that case the previous table is extended instead of replaced.
func (s *State) listNodeTable() (table NodeTable) {
	if slices.ContainsFunc(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedScope }) {
		table = s.Recovered.Nodes
	}
	var ids []cluster.NodeID
	for _, n := range s.selectNodesByID(func(*Node) bool { return true }) {
		ids = append(ids, n.UUID)
	}
	return table.addNodes(ids, func(cluster.NodeID) bool { return true })
}

// identifyScope returns a digest of the selectors of scope c, or ScopeAll if c is nil.
func identifyScope(c *Scope) string {
	if c == nil {
		return ScopeAll
	}
	return digestText(fmt.Append(nil, c.Tags, c.Nodes))
}

// identifyOptions returns the fingerprint of one of the person's SSH keys, followed by the key's
// current options. The parameter value selects the key: its first word is the fingerprint. The
// result is "" if the person does not have that key.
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

// findNarrowerScope reports whether c.Map may have given the person access to fewer nodes than the
// restored scope r does. It sets r.Reach to the person's nodes in that map.
func (c comparison) findNarrowerScope(r *Returned) bool {
	restored := r.Reach
	r.Reach = c.reach[r.Name]
	return !r.covers(restored) || r.OtherSelectors
}

// hadOtherSelectors reports whether the selectors of the named person's scope differ between s and
// c.Map. That map is newer than the data from which s was recovered. A difference matters even if both
// scopes currently select the same nodes. The recovery may have restored a selector that the
// administrator had removed, and this selector could match another node later.
func (s *State) hadOtherSelectors(c comparison, name string) bool {
	a := s.Admin(name)
	return s.FeatureLevel >= LevelInventory && a != nil && a.Scope != nil && c.Roster != nil && c.reach[name].Scoped && !c.hashes.has(describeScopeAccess(a))
}

// findStricterOptions reports whether the map entry p has stricter options for the key of r than the
// restored r.Options. It sets r.Options to the options in p.
func findStricterOptions(r *Returned, p *candmap.Person) bool {
	restored := r.Options
	r.Options = p.Options[r.nameKey()]
	return hasKey(p.SSH, r.nameKey()) && demandsMore(r.Options, restored)
}

// restrictOptions returns p.Options with the options of r's key tightened, so that they are at least as
// strict as r.Options.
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

// isScoped reports whether a is limited to certain nodes, either by a scope or by a suspension after a
// recovery.
func (s *State) isScoped(a *Admin) bool {
	return a.Scope != nil || s.IsSuspended(ReturnedScope, a.Name)
}

// ResolveNodes returns the sorted IDs of the nodes to which the SSH keys of a give access, taking
// suspensions into account. If scoped is false, the keys give access to all nodes, and nodes is nil.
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

// listReached converts r, a bitmap over s.Recovered.Nodes, to a sorted list of node IDs.
func (s *State) listReached(r Reach) (nodes []cluster.NodeID) {
	for i, id := range s.Recovered.Nodes {
		if r.Has(i) {
			nodes = append(nodes, id)
		}
	}
	slices.SortFunc(nodes, CompareID)
	return nodes
}

// isScopeRepeated is used after a cluster recovery has undone the narrowing of a person's scope. It
// reports whether the administrator has narrowed the scope again. All nodes of the current scope must
// be in r.Reach, which holds the person's nodes from before the recovery.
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

// indexRecoveredNodes returns the index of each node in the bitmaps (Returned.Reach) of the access that
// a recovery restored.
func (s *State) indexRecoveredNodes() NodePlaces {
	if s.HasRecoveryRecord() {
		return s.Recovered.Nodes.IndexPlaces()
	}
	return s.listNodeTable().IndexPlaces()
}

// findLostMarks returns an entry for each node whose WasScoped flag was lost in a cluster recovery. o
// is a map that was unknown at the time of the recovery. The flag was lost if o has the flag for a
// node, but neither the state nor the maps used by the recovery have it.
func (s *State) findLostMarks(o *Overruled) (found []Returned) {
	first := s.FindRecovery(o.Map.Epoch)
	entry, _ := s.findBasis(first)
	basis, err := candmap.DecodeMap(entry.Payload)
	if err != nil { // the map on which the recovery was based is not in the chain any more
		basis = first
	}

	// Start by assuming that the node is a candidate, on which WasScoped cannot be set. takeOverMarks
	// lifts this exemption as soon as the node is not a candidate.
	exemption := exemptCandidate
	if !s.HasRecoveryRecord() {
		exemption = exemptNoRecord
	}

	for _, id := range o.Map.ScopeNodes {
		if n := s.Nodes[id]; n != nil && !n.WasScoped && !first.IsScopeNode(id) && !basis.IsScopeNode(id) {
			found = append(found, Returned{Kind: ReturnedMark, Node: id, Value: identifyOfNode(n, ReturnedMark), Map: o.Map.At(), Exemption: exemption})
		}
	}
	return found
}

// takeOverMarks restores the WasScoped flags that a cluster recovery had lost. For each node in the
// given entries, it sets WasScoped and clears MasterCapable. A master candidate is skipped, and gets
// the flag after it has lost that role.
func (d *draft) takeOverMarks(found []Returned) {
	for i, r := range found {
		old := d.Nodes[r.Node]
		if r.Kind != ReturnedMark || r.Exemption != exemptCandidate || old == nil || old.Flags.MasterCandidate {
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

		found[i].Exemption = ""
	}
}

// followLostMarks restores the scope marks that a recovery had lost, on the nodes that are not
// candidates. That changes the nodes' roles, so it must run before their grants are recomputed.
func (d *draft) followLostMarks() {
	if slices.ContainsFunc(d.ListReturned(), func(r Returned) bool { return r.Exemption == exemptCandidate }) {
		d.takeOverMarks(d.copyRecovered().Returned)
	}
}

func (s *State) hasReturnedMark(node cluster.NodeID) bool {
	return slices.ContainsFunc(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedMark && r.Node == node })
}

func (r *Returned) describeMark() string {
	status := "the node is marked again, and is not master capable"
	if !r.IsSuspended() {
		status = "it is not marked again, because " + r.Exemption + ". Whatever that person left on it is root on all nodes"
	}
	return fmt.Sprintf("by map %s, which the recovery did not know, a scoped person was root on it; %s", r.Map, status)
}
