package state

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// NarrowedPerson records that a person still has access, but less than earlier maps allowed. The
// person's SSH keys are limited to fewer source networks, or have stricter options. For a key that was
// revoked and added again, an earlier expiry counts as a restriction too.
type NarrowedPerson struct {
	Name    string          `json:"name"`
	Version cluster.Version `json:"version"`       // version of the last map that added a restriction
	Was     []netip.Prefix  `json:"was,omitempty"` // all source networks that were allowed earlier; empty means anywhere

	// Keys holds the fingerprints of the restricted keys. Below feature level LevelKeyLimits it is
	// empty, which means all keys of the person.
	Keys []string `json:"keys,omitempty"`

	// Options holds, by fingerprint, the most permissive earlier options of each key whose current
	// options are stricter.
	Options map[string]cluster.KeyOptions `json:"options,omitempty"`

	// Readmitted is set if one of the keys was revoked and has been added again.
	Readmitted bool `json:"readmitted,omitempty"`

	// Expires is when a node that never receives the restricting map stops accepting the keys.
	Expires time.Time `json:"expires,omitzero"`

	Reach // nodes that accepted the keys before the restriction, and still accept them
}

// DescribeAsKey converts p to a RevokedKey without a fingerprint, so that the restriction can be
// handled like a revocation.
func (p *NarrowedPerson) DescribeAsKey() *RevokedKey {
	return &RevokedKey{Holder: describePerson(p.Name), Credential: remaining.SSHKey, Version: p.Version, Expires: p.Expires, Reach: p.Reach}
}

// LimitsKey reports whether the restriction applies to the person's key with the given fingerprint.
func (p *NarrowedPerson) LimitsKey(fingerprint string) bool {
	return len(p.Keys) == 0 || slices.Contains(p.Keys, fingerprint)
}

// LosesPlaces reports whether earlier maps allowed logins from a network that is now excluded. The
// parameter present is the person's current list of source networks.
func (p *NarrowedPerson) LosesPlaces(present []netip.Prefix) bool {
	return !coversPlaces(present, p.Was)
}

// followLimits rebuilds r.Narrowed for a new map, in place of followKeyLimits below feature level
// LevelKeyLimits. It compares people by name, so it misses keys that change their holder. Replicas of
// release 0.3.0 run the same computation, so its result must not change.
func (r *Revocations) followLimits(step *mapStep) {
	earlier := map[string]NarrowedPerson{}
	had := map[string]*candmap.Person{}
	lost := map[string]Reach{}
	for _, p := range r.Narrowed {
		earlier[p.Name] = p
	}
	for _, p := range step.prev.ListAllPeople() {
		had[p.Name] = &p
	}
	for _, k := range r.Partial {
		lost[k.Holder.Name] = k.unite(Reach{true, lost[k.Holder.Name].Bits})
	}

	r.Narrowed = nil
	for _, p := range step.next.ListAllPeople() {
		name := step.findFormerName(&p, had)
		record, known := earlier[name]
		if limit := r.describeEarlierAccess(had[name], &p, step); limit.isLimitedBy(&p) && known {
			record = limit.merge(record)
		} else if limit.isLimitedBy(&p) {
			record, known = limit, true
		}

		record.Name = p.Name
		record.Options = selectLaxer(record.Options, &p)
		record.Reach = record.unite(Reach{true, lost[name].Bits}).intersect(step.hasReach[p.Name])
		if known && record.isLimitedBy(&p) {
			r.Narrowed = append(r.Narrowed, record)
		}
	}
}

// findFormerName returns the name under which the previous map lists the keys of p. The result differs
// from p.Name if the new map renames the person. The parameter had holds the previous map's people
// by name.
func (step *mapStep) findFormerName(p *candmap.Person, had map[string]*candmap.Person) string {
	if had[p.Name] != nil {
		return p.Name
	}
	for _, k := range p.SSH {
		if old := step.hadIndex[k.Fingerprint()]; old != nil && old.Holder.Kind == remaining.Person {
			return old.Holder.Name
		}
	}
	return p.Name
}

// describeEarlierAccess returns the access that a node without the new map may still give to the person
// p. old is the person's entry in the previous map, or nil. Nodes are assumed to accept a revoked key
// from anywhere, so if such a key is added again with a restriction, that restriction is treated as
// new.
func (r *Revocations) describeEarlierAccess(old, p *candmap.Person, step *mapStep) NarrowedPerson {
	was := NarrowedPerson{Version: step.next.At(), Was: p.From, Expires: step.expiry.People, Options: map[string]cluster.KeyOptions{}, Reach: nowhere}
	if old != nil {
		was.Was = notEmpty(slices.Clone(old.From))
		was.Expires = cluster.PickEarlierExpiry(was.Expires, old.Until)
		was.Reach = step.hadReach[old.Name]
		for _, k := range old.SSH {
			was.Options[k.Fingerprint()] = old.Options.Find(k)
		}
		return was
	}

	for _, k := range r.Keys {
		if k.Holder == describePerson(p.Name) && hasKey(p.SSH, k.Fingerprint) {
			was.Was = nil
			was.Options[k.Fingerprint] = k.Options
			was.Reach = was.unite(k.Reach)
		}
	}
	return was
}

// isLimitedBy reports whether the person's current map entry, which is the parameter now, allows
// less than the earlier access recorded in p.
func (p *NarrowedPerson) isLimitedBy(now *candmap.Person) bool {
	endsEarlier := p.Readmitted && !cluster.PickEarlierExpiry(now.Until, p.Expires).Equal(p.Expires)
	return p.LosesPlaces(now.From) || len(selectLaxer(p.Options, now)) > 0 || endsEarlier
}

// selectLaxer compares the earlier options of a person's keys with the person's current map entry. For
// each key whose options have become stricter, it returns the earlier options, by fingerprint.
func selectLaxer(earlier map[string]cluster.KeyOptions, now *candmap.Person) (laxer map[string]cluster.KeyOptions) {
	for _, k := range now.SSH {
		if was, ok := earlier[k.Fingerprint()]; ok && demandsMore(now.Options.Find(k), was) {
			if laxer == nil {
				laxer = map[string]cluster.KeyOptions{}
			}
			laxer[k.Fingerprint()] = was
		}
	}
	return laxer
}

// demandsMore reports whether the first set of options requires a touch or a user verification that the
// second set does not require.
func demandsMore(a, b cluster.KeyOptions) bool {
	return (a.VerifyRequired && !b.VerifyRequired) || (!a.NoTouchRequired && b.NoTouchRequired)
}

// chooseLaxest returns the options that allow all logins that a or b allows.
func chooseLaxest(a, b cluster.KeyOptions) cluster.KeyOptions {
	return cluster.KeyOptions{NoTouchRequired: a.NoTouchRequired || b.NoTouchRequired, VerifyRequired: a.VerifyRequired && b.VerifyRequired}
}

// merge returns a record that covers the earlier access in both p and the given older record. Both are
// needed, because a node may have missed both restrictions. merge modifies p.Options in place.
func (p NarrowedPerson) merge(earlier NarrowedPerson) NarrowedPerson {
	all := slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(p.Was, earlier.Was)), netip.Prefix.Compare))
	if len(p.Was) == 0 || len(earlier.Was) == 0 || len(all) > candmap.MaxFrom {
		all = nil
	}
	for key, a := range earlier.Options {
		p.Options[key] = chooseLaxest(a, p.Options[key])
	}
	p.Was = all
	p.Expires = cluster.PickLaterExpiry(p.Expires, earlier.Expires)
	p.Reach = p.unite(earlier.Reach)
	return p
}

// coversPlaces reports whether the source networks in a include all those in b. An empty list means any
// network.
func coversPlaces(a, b []netip.Prefix) bool {
	return len(a) == 0 || (len(b) > 0 && !slices.ContainsFunc(b, func(n netip.Prefix) bool { return !coversNetwork(a, n) }))
}
