package state

import (
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// When a person's scope shrinks, a key is revoked on some nodes and stays valid on others.
// Revocations.Partial has a record for each such change: the key, the map that made the change, and
// the nodes that lost the key. A node has completed the revocation when it has confirmed that map.
// The records of one key have no node in common, so exactly one map counts for each node.
//
// The nodes of a record are stored as a bitmap. A node's place is the index of its bit.

// Limits of Revocations.Partial.
const (
	maxPartial      = 16384
	maxPartialOfKey = 8 // more are merged
)

// memberPlaces has each node's index in the bitmaps, and the bitmap of all members and removed
// machines.
type memberPlaces struct {
	NodePlaces
	members Reach
}

// findLost returns the nodes that had a key, and do not have it any more.
func (p memberPlaces) findLost(had, has Reach) Reach {
	if !had.Scoped {
		had = p.members
	}
	return had.subtract(has)
}

// placeNodes assigns an index in the bitmaps to the members of two states and to the removed
// machines, if a record may need it.
func (r *Revocations) placeNodes(before, after *State, newMaps []*candmap.Map) memberPlaces {
	hasScopes := func(m *candmap.Map) bool { return len(m.ScopedPeople) > 0 }
	if !hasScopes(before.headMap) && !slices.ContainsFunc(newMaps, hasScopes) && len(r.Nodes) == 0 {
		return memberPlaces{}
	}
	members := slices.AppendSeq(slices.AppendSeq(r.listMachines(), maps.Keys(before.Nodes)), maps.Keys(after.Nodes))
	slices.SortFunc(members, CompareID)
	members = slices.Compact(members)
	used := map[cluster.NodeID]bool{}
	for _, id := range members {
		used[id] = true
	}
	r.keepNodes(r.Nodes.IndexPlaces().makeReach(members))
	r.Nodes = r.Nodes.addNodes(members, func(id cluster.NodeID) bool { return used[id] })
	places := r.Nodes.IndexPlaces()
	return memberPlaces{places, places.makeReach(members)}
}

func (r *Revocations) listMachines() (list []cluster.NodeID) {
	for _, m := range r.Machines {
		list = append(list, m.Node)
	}
	return list
}

// keepNodes clears the bits of all nodes but the given ones in every record, so that their indexes
// can be reused.
func (r *Revocations) keepNodes(used Reach) {
	r.Keys = limitReach(r.Keys, used, func(k *RevokedKey) *Reach { return &k.Reach })
	r.Narrowed = limitReach(r.Narrowed, used, func(p *NarrowedPerson) *Reach { return &p.Reach })
	r.Partial = limitReach(r.Partial, used, func(k *RevokedKey) *Reach { return &k.Reach })
	r.Partial = dropRecords(r.Partial, func(k RevokedKey) bool { return k.isEmpty() })
}

// limitReach returns the list with only these nodes in its bitmaps. It copies the list only if
// that changes it.
func limitReach[T any](list []T, nodes Reach, reachOf func(*T) *Reach) []T {
	isCopy := false
	for i := range list {
		if old := *reachOf(&list[i]); old.Scoped && !nodes.covers(old) {
			if !isCopy {
				list = slices.Clone(list)
				isCopy = true
			}
			*reachOf(&list[i]) = old.intersect(nodes)
		}
	}
	return list
}

// followScopes records the nodes from which a map takes keys that it still lists, and forgets
// those to which it gives them back. It must run before the records of keys that are given back
// are dropped.
func (r *Revocations) followScopes(step *mapStep) {
	if len(r.Nodes) == 0 {
		return
	}
	var all []RevokedKey
	for _, k := range slices.Concat(r.Partial, r.listReadmitted(step), step.listNarrowedKeys()) {
		if now := step.hasIndex[k.Fingerprint]; now != nil {
			k.Reach = step.places.findLost(k.Reach, now.Reach)
		}
		if !k.isEmpty() {
			all = append(all, k)
		}
	}
	r.Partial = all
	r.limitPartial()
}

// listReadmitted returns the records of removed keys that a map lists again. They stay in force
// for the nodes that the key does not get back.
func (r *Revocations) listReadmitted(step *mapStep) []RevokedKey {
	return selectRecords(r.Keys, func(k RevokedKey) bool {
		return k.Holder.Kind == remaining.Person && k.Ends.IsZero() && step.hasIndex[k.Fingerprint] != nil
	})
}

// listNarrowedKeys returns a record with the earlier nodes for each key that now has a scope.
func (step *mapStep) listNarrowedKeys() (list []RevokedKey) {
	for _, k := range step.had {
		if now := step.hasIndex[k.Fingerprint]; now != nil && !now.covers(k.Reach) {
			list = append(list, revokeKey(*k, step.next, step.expiry))
		}
	}
	return list
}

// followSchedules updates the records of keys with an expiry date, so that they have the nodes of
// the present scope.
func (r *Revocations) followSchedules(step *mapStep) {
	isOutdated := func(k RevokedKey) bool {
		now := step.hasIndex[k.Fingerprint]
		return now != nil && (!now.covers(k.Reach) || !k.covers(now.Reach))
	}
	if len(r.Nodes) == 0 || !slices.ContainsFunc(r.Keys, isOutdated) {
		return
	}
	r.Keys = slices.Clone(r.Keys)
	for i, k := range r.Keys {
		if isOutdated(k) {
			r.Keys[i].Reach = step.hasIndex[k.Fingerprint].Reach
		}
	}
}

// limitPartial merges the records of keys that have too many, and then drops the oldest ones
// beyond the limit. The list must be a copy.
func (r *Revocations) limitPartial() {
	byKey := map[string][]*RevokedKey{}
	waiting := r.indexUncleared()
	for i := range r.Partial {
		k := &r.Partial[i]
		byKey[k.Fingerprint] = append(byKey[k.Fingerprint], k)
		if len(byKey[k.Fingerprint]) > maxPartialOfKey {
			byKey[k.Fingerprint] = mergeTwoRecords(byKey[k.Fingerprint], waiting)
		}
	}
	r.Partial = dropRecords(r.Partial, func(k RevokedKey) bool { return k.isEmpty() })
	all := r.Partial
	for _, k := range all[:keepNewest(&r.Partial, maxPartial)] {
		if !waiting.isCleared(&k) {
			r.Forgotten++
		}
	}
}

// mergeTwoRecords moves the nodes of one record of a key into another, and returns the remaining
// records. That must never make a revocation seem complete. So only nodes that have completed it
// may move to an earlier map. All others move to a later one, which they must then confirm.
func mergeTwoRecords(records []*RevokedKey, waiting unclearedNodes) []*RevokedKey {
	slices.SortStableFunc(records, func(a, b *RevokedKey) int { return a.Version.Compare(b.Version) })
	from, into := 0, 1
	if i := slices.IndexFunc(records[1:], waiting.isCleared); i >= 0 {
		from, into = i+1, i
	}
	records[into].Reach = records[into].unite(records[from].Reach)
	records[into].Expires = times.PickLaterExpiry(records[into].Expires, records[from].Expires)
	records[into].Time = times.PickEarlierExpiry(records[into].Time, records[from].Time)
	records[from].Reach = nowhere
	return slices.Delete(records, from, from+1)
}

// unclearedNodes has the nodes of each group in Revocations.Cleared as a set.
type unclearedNodes []clearedReach

type clearedReach struct {
	Clearance
	nodes Reach
}

func (r *Revocations) indexUncleared() unclearedNodes {
	places := r.Nodes.IndexPlaces()
	list := unclearedNodes{}
	others := clearedReach{nodes: places.makeReach(r.Nodes)}
	for _, g := range r.Cleared {
		if len(g.Nodes) == 0 {
			others.Clearance = g.Clearance
			continue
		}
		named := places.makeReach(g.Nodes)
		list = append(list, clearedReach{g.Clearance, named})
		others.nodes = others.nodes.subtract(named)
	}
	return append(list, others)
}

// isCleared reports whether all nodes of a record have completed the revocation.
func (u unclearedNodes) isCleared(k *RevokedKey) bool {
	return !slices.ContainsFunc(u, func(g clearedReach) bool { return !g.Covers(k) && !g.nodes.intersect(k.Reach).isEmpty() })
}

// ListPartialOn returns the keys that a node has lost by leaving a scope.
func (r *Revocations) ListPartialOn(node cluster.NodeID) []RevokedKey {
	place := slices.Index(r.Nodes, node)
	return selectRecords(r.Partial, func(k RevokedKey) bool { return k.Has(place) })
}

// GivesKey reports whether the newest map lists a person's key for a node.
func (s *State) GivesKey(node cluster.NodeID, fingerprint string) bool {
	return slices.ContainsFunc(s.headMap.ListPeopleOn(node), func(p candmap.Person) bool { return hasKey(p.SSH, fingerprint) })
}
