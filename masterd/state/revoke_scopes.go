package state

import (
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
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
	maxPartialOfKey = 8 // records for one key; beyond this, records are merged
)

// memberPlaces has each node's index in the bitmaps, and the bitmap of all members and removed
// machines.
type memberPlaces struct {
	NodePlaces
	members Reach
}

// findLost returns the nodes that are in the first set but not in the second. If the first set means
// "all nodes", p.members is used in its place.
func (p memberPlaces) findLost(had, has Reach) Reach {
	if !had.Scoped {
		had = p.members
	}
	return had.subtract(has)
}

// placeNodes updates r.Nodes so that every node of the two states and every removed machine has an
// index in the records' bitmaps, and returns these indexes. It does nothing as long as no map has had a
// scope, because no record needs a bitmap then.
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
	r.Ended = limitReach(r.Ended, used, func(k *EndedRevocation) *Reach { return &k.Reach })
	r.Partial = limitReach(r.Partial, used, func(k *RevokedKey) *Reach { return &k.Reach })
	r.Partial = dropRecords(r.Partial, func(k RevokedKey) bool { return k.isEmpty() })
}

// limitReach returns the list with each element's node bitmap reduced to the given nodes. The function
// reachOf returns a pointer to an element's bitmap. The original list is never modified, and is copied
// only if a bitmap changes.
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

// followScopes updates r.Partial, the list of keys that are revoked on some nodes only, for a new map.
// For each key in the new map, it adds the nodes where the key stops being valid, and removes the nodes
// where the key is valid again.
//
// followScopes must run before followKeys. If a revoked key is listed again, followScopes needs the
// key's revocation record, and followKeys drops that record.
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

// listReadmitted returns the records of people's revoked keys that the new map lists again. These
// revocations stay in force on the nodes outside the key's new scope.
func (r *Revocations) listReadmitted(step *mapStep) []RevokedKey {
	return selectRecords(r.Keys, func(k RevokedKey) bool {
		return k.Holder.Kind == remaining.Person && k.ScheduledExpiry.IsZero() && step.hasIndex[k.Fingerprint] != nil
	})
}

// listNarrowedKeys returns a revocation record for each key that the new map still lists, but not for
// all of its previous nodes. The record's Reach is the key's previous set of nodes.
func (step *mapStep) listNarrowedKeys() (list []RevokedKey) {
	for _, k := range step.had {
		if now := step.hasIndex[k.Fingerprint]; now != nil && !now.covers(k.Reach) {
			list = append(list, revokeKey(*k, step.next, step.expiry))
		}
	}
	return list
}

// followSchedules updates the records of keys with an expiry date, so that their Reach matches the
// owner's scope in the new map.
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

// limitPartial merges records in r.Partial so that no key has more than maxPartialOfKey, and then drops
// the oldest records beyond maxPartial. It modifies r.Partial in place, so the slice must not be
// shared.
func (r *Revocations) limitPartial() {
	byKey := map[string][]*RevokedKey{}
	waiting := r.indexCompletions()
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

// mergeTwoRecords merges two of one key's revocation records, and returns the remaining records. Each
// record has a set of nodes, and the map version that these nodes must confirm.
//
// Merging must never make an incomplete revocation seem complete. So nodes move to a record with an
// earlier version only if they have all completed their revocation. Otherwise nodes move to a record
// with a later version, and must then confirm that version.
func mergeTwoRecords(records []*RevokedKey, waiting completionGroups) []*RevokedKey {
	slices.SortStableFunc(records, func(a, b *RevokedKey) int { return a.Version.Compare(b.Version) })
	from, into := 0, 1
	if i := slices.IndexFunc(records[1:], waiting.isCleared); i >= 0 {
		from, into = i+1, i
	}
	records[into].Reach = records[into].unite(records[from].Reach)
	records[into].Expires = cluster.PickLaterExpiry(records[into].Expires, records[from].Expires)
	records[into].Time = cluster.PickEarlierExpiry(records[into].Time, records[from].Time)
	records[from].Reach = nowhere
	return slices.Delete(records, from, from+1)
}

// completionGroups holds the groups of Revocations.Cleared, with the nodes of each group converted to a
// bitmap.
type completionGroups []clearedReach

type clearedReach struct {
	CompletedRevocations
	nodes Reach
}

func (r *Revocations) indexCompletions() completionGroups {
	places := r.Nodes.IndexPlaces()
	list := completionGroups{}
	others := clearedReach{nodes: places.makeReach(r.Nodes)}
	for _, g := range r.Cleared {
		if len(g.Nodes) == 0 {
			others.CompletedRevocations = g.CompletedRevocations
			continue
		}

		named := places.makeReach(g.Nodes)
		list = append(list, clearedReach{g.CompletedRevocations, named})
		others.nodes = others.nodes.subtract(named)
	}
	return append(list, others)
}

// isCleared reports whether all nodes of a record have completed the revocation.
func (u completionGroups) isCleared(k *RevokedKey) bool {
	return !slices.ContainsFunc(u, func(g clearedReach) bool { return !g.Covers(k) && !g.nodes.intersect(k.Reach).isEmpty() })
}

// ListPartialOn returns the keys that were revoked on node because it is not in their owner's scope any
// more.
func (r *Revocations) ListPartialOn(node cluster.NodeID) []RevokedKey {
	place := slices.Index(r.Nodes, node)
	return selectRecords(r.Partial, func(k RevokedKey) bool { return k.Has(place) })
}

// GivesKey reports whether the newest map lets a person log in to node with the key that has the given
// fingerprint.
func (s *State) GivesKey(node cluster.NodeID, fingerprint string) bool {
	return slices.ContainsFunc(s.headMap.ListPeopleOn(node), func(p candmap.Person) bool { return hasKey(p.SSH, fingerprint) })
}
