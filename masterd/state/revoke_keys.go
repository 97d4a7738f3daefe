package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// listedKey is a credential that a map lists as valid. Its field ScheduledExpiry holds the expiry of the
// person's access.
type listedKey = RevokedKey

// listKeys returns the credentials in m, both in the map's order and indexed by fingerprint. reach
// gives the nodes of each person with a scope. If it is nil, all keys are treated as valid on all
// nodes.
func listKeys(m *candmap.Map, reach mapReach) (list []*listedKey, index map[string]*listedKey) {
	index = map[string]*listedKey{}
	add := func(k listedKey) {
		if first := index[k.Fingerprint]; first != nil {
			first.Holder = remaining.SharedSSHKey
			first.Node = cluster.NodeID{}
			return
		}
		list = append(list, &k)
		index[k.Fingerprint] = &k
	}

	for _, p := range m.ListAllPeople() {
		for _, k := range p.SSH {
			add(listedKey{
				Holder:          describePerson(p.Name),
				Credential:      remaining.SSHKey,
				Fingerprint:     k.Fingerprint(),
				ScheduledExpiry: p.Until,
				Options:         p.Options.Find(k),
				Reach:           reach[p.Name],
			})
		}
	}

	for _, c := range m.Candidates {
		for _, k := range c.SSH {
			if m.SSHReach != cluster.ReachNone { // with ReachNone, a candidate's SSH key gives no access
				add(listedKey{Holder: describeNode(c.Name), Node: c.UUID, Credential: remaining.SSHKey, Fingerprint: k.Fingerprint()})
			}
		}
		for _, d := range c.Client {
			add(listedKey{Holder: describeNode(c.Name), Node: c.UUID, Credential: remaining.Certificate, Fingerprint: d.String()})
		}
	}
	return list, index
}

// mapStep holds two consecutive candidate maps for comparison. The fields that begin with "had"
// describe the keys of prev, and those that begin with "has" the keys of next.
type mapStep struct {
	prev, next         *candmap.Map
	expiry             Expiry // when a node that stays on prev stops accepting its keys
	places             memberPlaces
	hadReach, hasReach mapReach
	had, has           []*listedKey
	hadIndex, hasIndex map[string]*listedKey
}

func newMapStep(prev, next *candmap.Map, expiry Expiry, places memberPlaces) *mapStep {
	step := &mapStep{prev: prev, next: next, expiry: expiry, places: places, hadReach: places.readReach(prev), hasReach: places.readReach(next)}
	step.had, step.hadIndex = listKeys(prev, step.hadReach)
	step.has, step.hasIndex = listKeys(next, step.hasReach)
	return step
}

// followMap updates r for the change from one candidate map to the next. It records the keys that the
// new map revokes, restricts or gives an expiry date. If the new map lists a revoked key again, the
// key's record is dropped. The parameters was and is specify how sshd obtains the authorized keys
// under the old and the new map.
func (r *Revocations) followMap(prev, next *candmap.Map, was, is cluster.SSHAuthorize, places memberPlaces, level int) {
	expiry := computeExpiry(prev, next.Issued, was)
	r.recordLeases(next.At(), expiry, computeExpiry(next, next.Issued, is))
	step := newMapStep(prev, next, expiry, places)
	if level >= LevelKeyLimits {
		r.followKeyLimits(step)
	} else {
		r.followLimits(step)
	}

	keys, partial := r.Keys, r.Partial
	r.followScopes(step)
	r.followKeys(step, level)
	r.followSchedules(step)
	if level >= remaining.LevelUses {
		r.recordEnded(step, keys, partial)
	}
}

// followKeys updates r.Keys for a new map. That list covers the keys that are revoked, or scheduled to
// expire, on all nodes where they were valid.
func (r *Revocations) followKeys(step *mapStep, level int) {
	next := step.next
	expiry := step.expiry
	var changed []RevokedKey
	for _, k := range step.had {
		if step.hasIndex[k.Fingerprint] == nil {
			lost := revokeKey(*k, next, expiry)
			for _, c := range step.prev.Candidates {
				if c.UUID == k.Node && level >= remaining.LevelMachines {
					lost.Incarnation = c.Incarnation
				}
			}
			changed = append(changed, lost)
		}
	}

	given := map[string]bool{}
	for _, k := range step.has {
		old := step.hadIndex[k.Fingerprint]
		if old != nil && old.ScheduledExpiry.Equal(k.ScheduledExpiry) && (k.ScheduledExpiry.IsZero() || old.Holder == k.Holder) {
			continue
		}
		given[k.Fingerprint] = true
		if !k.ScheduledExpiry.IsZero() {
			changed = append(changed, scheduleExpiry(*k, old, next, expiry))
		}
	}

	r.replaceKeys(given, changed)
}

// revokeKey returns the record for key k, which the given map revokes. e specifies when keys expire on
// nodes that never receive this map.
func revokeKey(k listedKey, next *candmap.Map, e Expiry) RevokedKey {
	k.Version = next.At()
	k.Time = next.Issued
	k.Expires = cluster.PickEarlierExpiry(e.SelectTime(&k), k.ScheduledExpiry)
	k.ScheduledExpiry = time.Time{}
	k.Renewed = k.Holder == remaining.SharedSSHKey || slices.ContainsFunc(next.Candidates, func(c candmap.Candidate) bool { return c.UUID == k.Node })
	if k.Credential == remaining.SSHKey && next.SSHReach == cluster.ReachNone {
		k.Renewed = false
	}
	return k
}

// scheduleExpiry returns the record for key k, for which the given map sets an expiry date. The
// argument old is the key's entry in the previous map, or nil if the key is new.
func scheduleExpiry(k listedKey, old *listedKey, next *candmap.Map, e Expiry) RevokedKey {
	k.Version = next.At()
	k.Time = next.Issued
	k.Expires = next.Issued
	if old != nil {
		k.Expires = cluster.PickEarlierExpiry(e.SelectTime(&k), old.ScheduledExpiry)
	}
	return k
}

// replaceKeys updates r.Keys. The parameter given holds the fingerprints of the records to drop,
// and changed holds the records to add. A new record replaces any older record for the same key.
// The later of their Expires times is kept, because a node may have missed both changes.
func (r *Revocations) replaceKeys(given map[string]bool, changed []RevokedKey) {
	// Do not record certificates that were only replaced by a renewal. They stop working within one
	// lease, and the renewal's job reports the nodes that lag behind.
	changed = dropRecords(changed, func(k RevokedKey) bool { return k.Renewed && k.Credential == remaining.Certificate })
	if len(given)+len(changed) == 0 {
		return
	}

	index := map[string]*RevokedKey{}
	for i := range changed {
		index[changed[i].Fingerprint] = &changed[i]
	}

	// A full list takes more than a megabyte, so it is copied only once.
	keys := make([]RevokedKey, 0, len(r.Keys)+len(changed))
	for _, old := range r.Keys {
		if k := index[old.Fingerprint]; k != nil {
			k.Expires = cluster.PickLaterExpiry(k.Expires, old.Expires)
		} else if !given[old.Fingerprint] {
			keys = append(keys, old)
		}
	}

	r.Keys = notEmpty(r.limitKeys(append(keys, changed...)))
}

// limitKeys removes the oldest records beyond the limits from keys, in place, and returns the rest. The
// keys of nodes and of people have separate limits, so that renewals of node keys never displace a
// person's record. Removed records that could still matter are counted in r.Forgotten.
func (r *Revocations) limitKeys(keys []RevokedKey) []RevokedKey {
	isPerson := func(k RevokedKey) bool { return k.Holder.Kind == remaining.Person }
	surplus := map[bool]int{true: -maxPersonKeys, false: -MaxNodeKeys}
	for _, k := range keys {
		surplus[isPerson(k)]++
	}
	if surplus[true] <= 0 && surplus[false] <= 0 {
		return keys
	}

	return slices.DeleteFunc(keys, func(k RevokedKey) bool {
		surplus[isPerson(k)]--
		if surplus[isPerson(k)] < 0 {
			return false
		}

		if isPerson(k) || (!k.Renewed && !r.isClearedEverywhere(&k)) {
			r.Forgotten++
		}
		return true
	})
}
