package state

import (
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// followKeyLimits rebuilds r.Narrowed, the list of newly restricted SSH keys, for a new map. A key is
// recorded if a node with an older map may allow the key more than the new map does. It does not matter
// who owned the key in the older map. A key's record is dropped when the restrictions are lifted or the
// key leaves the map.
//
// followKeyLimits must run before followKeys. If a revoked key is listed again, followKeyLimits needs
// the key's revocation record, and followKeys drops that record.
func (r *Revocations) followKeyLimits(step *mapStep) {
	earlier := r.indexEarlierAccess(step)
	lost := map[string]Reach{}
	for _, k := range r.Partial {
		lost[k.Fingerprint] = k.unite(Reach{true, lost[k.Fingerprint].Bits})
	}

	r.keepLaxestOptions(step)
	r.Narrowed = nil
	for _, p := range step.next.ListAllPeople() {
		var record NarrowedPerson
		for _, k := range p.SSH {
			key := k.Fingerprint()
			for _, was := range earlier[key] {
				if was.isLimitedBy(&p) {
					was.Reach = was.unite(Reach{true, lost[key].Bits})
					record = record.addKey(key, was)
				}
			}
		}

		if len(record.Keys) > 0 {
			record.Name = p.Name
			record.Options = selectLaxer(record.Options, &p)
			record.Reach = record.intersect(step.hasReach[p.Name])
			r.Narrowed = append(r.Narrowed, record)
		}
	}
}

// indexEarlierAccess returns what earlier maps allowed each SSH key, by fingerprint. The Version of
// each entry identifies the map that ends this access.
func (r *Revocations) indexEarlierAccess(step *mapStep) map[string][]NarrowedPerson {
	index := map[string][]NarrowedPerson{}
	narrowed := map[string]NarrowedPerson{}
	for _, p := range r.Narrowed {
		narrowed[p.Name] = p
	}

	for _, p := range step.prev.ListAllPeople() {
		for _, k := range p.SSH {
			key := k.Fingerprint()
			index[key] = append(index[key], step.describeListedAccess(&p, k))
			if was, ok := narrowed[p.Name]; ok && was.LimitsKey(key) {
				was.Options = maps.Clone(was.Options)
				maps.DeleteFunc(was.Options, func(other string, _ cluster.KeyOptions) bool { return other != key })
				index[key] = append(index[key], was)
			}
		}
	}

	for _, k := range r.Keys {
		// Handle a revoked key that is listed again. Its record does not store source networks, so
		// assume that a node may accept the key from anywhere.
		if key := k.Fingerprint; k.Holder.Kind == remaining.Person && step.hadIndex[key] == nil && step.hasIndex[key] != nil {
			index[key] = append(index[key], NarrowedPerson{
				Version:    k.Version,
				Options:    map[string]cluster.KeyOptions{key: k.Options},
				Readmitted: true,
				Expires:    k.Expires,
				Reach:      k.Reach,
			})
		}
	}
	return index
}

// describeListedAccess returns the source networks, options, expiry and nodes that the previous map
// allows for the key k of person p.
func (step *mapStep) describeListedAccess(p *candmap.Person, k cluster.SSHKey) NarrowedPerson {
	return NarrowedPerson{
		Version: step.next.At(),
		Was:     notEmpty(slices.Clone(p.From)),
		Options: map[string]cluster.KeyOptions{k.Fingerprint(): p.Options.Find(k)},
		Expires: cluster.PickEarlierExpiry(step.expiry.People, p.Until),
		Reach:   step.hadReach[p.Name],
	}
}

// keepLaxestOptions sets the options of each key that the new map revokes to the most permissive ones
// that a node may still apply. The key's revocation record then preserves these options in case the key
// is added again.
func (r *Revocations) keepLaxestOptions(step *mapStep) {
	for _, p := range r.Narrowed {
		for key, options := range p.Options {
			if k := step.hadIndex[key]; k != nil && step.hasIndex[key] == nil {
				k.Options = chooseLaxest(k.Options, options)
			}
		}
	}
}

// addKey returns p extended by the key with the given fingerprint. The parameter was describes the
// access that earlier maps gave to that key. addKey modifies p.Options in place.
func (p NarrowedPerson) addKey(key string, was NarrowedPerson) NarrowedPerson {
	if len(p.Keys) == 0 {
		p = NarrowedPerson{Was: was.Was, Options: map[string]cluster.KeyOptions{}, Expires: was.Expires, Reach: nowhere}
	}

	if !slices.Contains(p.Keys, key) {
		p.Keys = append(p.Keys, key)
	}
	if was.Version.Newer(p.Version) {
		p.Version = was.Version
	}

	if options, ok := was.Options[key]; ok {
		if other, ok := p.Options[key]; ok {
			options = chooseLaxest(options, other)
		}
		p.Options[key] = options
	}

	p.Readmitted = p.Readmitted || was.Readmitted
	was.Options = nil
	return p.merge(was)
}
