package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// listedKey is a credential that a map lists. Its Ends is the end of the person's access.
type listedKey = RevokedKey

// listKeys returns the credentials of a map in its order, and indexed by fingerprint. If reach is
// nil, all keys count as listed for all nodes.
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
				Holder:      describePerson(p.Name),
				Credential:  remaining.SSHKey,
				Fingerprint: k.Fingerprint(),
				Ends:        p.Until,
				Options:     p.Options.Find(k),
				Reach:       reach[p.Name],
			})
		}
	}

	for _, c := range m.Candidates {
		for _, k := range c.SSH {
			if m.SSHReach != cluster.ReachNone { // otherwise it opens nothing
				add(listedKey{Holder: describeNode(c.Name), Node: c.UUID, Credential: remaining.SSHKey, Fingerprint: k.Fingerprint()})
			}
		}
		for _, d := range c.Client {
			add(listedKey{Holder: describeNode(c.Name), Node: c.UUID, Credential: remaining.Certificate, Fingerprint: d.String()})
		}
	}
	return list, index
}

// mapStep is the step from one map to the next.
type mapStep struct {
	prev, next         *candmap.Map
	expiry             Expiry // of prev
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

// followMap records the keys that a map takes away or schedules to end, and forgets those that
// it gives back. was and is say how sshd learns the keys under the two maps.
func (r *Revocations) followMap(prev, next *candmap.Map, was, is cluster.SSHAuthorize, places memberPlaces, level int) {
	expiry := computeExpiry(prev, next.Issued, was)
	r.noteLeases(next.At(), expiry, computeExpiry(next, next.Issued, is))
	step := newMapStep(prev, next, expiry, places)
	if level >= LevelKeyLimits {
		r.followKeyLimits(step)
	} else {
		r.followLimits(step)
	}
	r.followScopes(step)
	r.followKeys(step, level)
	r.followSchedules(step)
}

// followKeys keeps the records of keys that end on all their nodes.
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
		if old != nil && old.Ends.Equal(k.Ends) && (k.Ends.IsZero() || old.Holder == k.Holder) {
			continue
		}
		given[k.Fingerprint] = true
		if !k.Ends.IsZero() {
			changed = append(changed, scheduleEnd(*k, old, next, expiry))
		}
	}

	r.replaceKeys(given, changed)
}

// revokeKey makes the record of a key that a map does not list any more.
func revokeKey(k listedKey, next *candmap.Map, e Expiry) RevokedKey {
	k.Version = next.At()
	k.Time = next.Issued
	k.Expires = times.PickEarlierExpiry(e.SelectTime(&k), k.Ends)
	k.Ends = time.Time{}
	k.Renewed = k.Holder == remaining.SharedSSHKey || slices.ContainsFunc(next.Candidates, func(c candmap.Candidate) bool { return c.UUID == k.Node })
	if k.Credential == remaining.SSHKey && next.SSHReach == cluster.ReachNone {
		k.Renewed = false
	}
	return k
}

// scheduleEnd makes the record of a key to which a map gives an end. old is nil for a new key.
func scheduleEnd(k listedKey, old *listedKey, next *candmap.Map, e Expiry) RevokedKey {
	k.Version = next.At()
	k.Time = next.Issued
	k.Expires = next.Issued
	if old != nil {
		k.Expires = times.PickEarlierExpiry(e.SelectTime(&k), old.Ends)
	}
	return k
}

// replaceKeys drops the records of keys that were given, and appends the changed ones. A node
// may have missed the earlier record of a key as well, so its expiry restores.
func (r *Revocations) replaceKeys(given map[string]bool, changed []RevokedKey) {
	// A renewed certificate expires within a lease, and the renewal's job reports the nodes that lag.
	changed = dropRecords(changed, func(k RevokedKey) bool { return k.Renewed && k.Credential == remaining.Certificate })
	if len(given)+len(changed) == 0 {
		return
	}
	index := map[string]*RevokedKey{}
	for i := range changed {
		index[changed[i].Fingerprint] = &changed[i]
	}
	kept := selectRecords(r.Keys, func(old RevokedKey) bool {
		k := index[old.Fingerprint]
		if k != nil {
			k.Expires = times.PickLaterExpiry(k.Expires, old.Expires)
		}
		return k == nil && !given[old.Fingerprint]
	})
	r.Keys = append(kept, changed...)
	r.limitKeys()
}

// limitKeys drops the oldest records beyond the limits. Nodes have a limit of their own, so that
// renewals never displace a person.
func (r *Revocations) limitKeys() {
	isPerson := func(k RevokedKey) bool { return k.Holder.Kind == remaining.Person }
	surplus := map[bool]int{true: -maxPersonKeys, false: -maxNodeKeys}
	for _, k := range r.Keys {
		surplus[isPerson(k)]++
	}
	if surplus[true] <= 0 && surplus[false] <= 0 {
		return
	}
	r.Keys = selectRecords(r.Keys, func(k RevokedKey) bool {
		surplus[isPerson(k)]--
		if surplus[isPerson(k)] < 0 {
			return true
		}
		if isPerson(k) || (!k.Renewed && !r.isClearedEverywhere(&k)) {
			r.Forgotten++
		}
		return false
	})
}
