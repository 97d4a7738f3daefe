package state

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// NarrowedPerson is a listed person whose SSH keys earlier maps accepted from more places, with
// options that demand less, or, if the keys were revoked in between, for longer.
type NarrowedPerson struct {
	Name    string          `json:"name"`
	Version cluster.Version `json:"version"`       // of the last map that added a limit
	Was     []netip.Prefix  `json:"was,omitempty"` // all earlier places; none: anywhere
	// Keys are the fingerprints of the keys that the record is about. Below LevelKeyLimits it is
	// empty, which means all keys of the person.
	Keys []string `json:"keys,omitempty"`
	// Options has the laxest earlier options of the keys whose present ones demand more.
	Options map[string]cluster.KeyOptions `json:"options,omitempty"`
	// Readmitted says that one of the keys was revoked, and is listed again.
	Readmitted bool `json:"readmitted,omitempty"`
	// Expires is when a node that lacks the map stops accepting the keys.
	Expires time.Time `json:"expires,omitzero"`
	Reach             // the nodes that had the keys without the limit, and still have them
}

// DescribeAsKey returns the limit as the revocation of a key without a fingerprint.
func (p *NarrowedPerson) DescribeAsKey() *RevokedKey {
	return &RevokedKey{Holder: describePerson(p.Name), Credential: remaining.SSHKey, Version: p.Version, Expires: p.Expires, Reach: p.Reach}
}

// LimitsKey reports whether the record is about a key of the person.
func (p *NarrowedPerson) LimitsKey(fingerprint string) bool {
	return len(p.Keys) == 0 || slices.Contains(p.Keys, fingerprint)
}

// LosesPlaces reports whether earlier maps allowed a place that is not among the present ones.
func (p *NarrowedPerson) LosesPlaces(present []netip.Prefix) bool {
	return !coversPlaces(present, p.Was)
}

// followLimits is followKeyLimits below LevelKeyLimits. It compares people by name, so it misses
// keys that change their holder. Replicas of 0.3.0 compute the same, so its result must not change.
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

// findFormerName returns the name under which the previous map lists a person's keys. One map can
// rename a person.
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

// describeEarlierAccess returns what a node without the new map may allow a person. old is the
// entry in the previous map, or nil. Nodes may accept a revoked key from anywhere, so it counts as
// a limit if the key returns with one.
func (r *Revocations) describeEarlierAccess(old, p *candmap.Person, step *mapStep) NarrowedPerson {
	was := NarrowedPerson{Version: step.next.At(), Was: p.From, Expires: step.expiry.People, Options: map[string]cluster.KeyOptions{}, Reach: nowhere}
	if old != nil {
		was.Was = notEmpty(slices.Clone(old.From))
		was.Expires = times.PickEarlierExpiry(was.Expires, old.Until)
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

// isLimitedBy reports whether an entry allows less than the earlier maps did.
func (p *NarrowedPerson) isLimitedBy(now *candmap.Person) bool {
	endsEarlier := p.Readmitted && !times.PickEarlierExpiry(now.Until, p.Expires).Equal(p.Expires)
	return p.LosesPlaces(now.From) || len(selectLaxer(p.Options, now)) > 0 || endsEarlier
}

// selectLaxer returns those earlier options of a person's keys that demand less than the present ones.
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

// demandsMore reports whether sshd refuses a login with the options a that it accepts with b.
func demandsMore(a, b cluster.KeyOptions) bool {
	return (a.VerifyRequired && !b.VerifyRequired) || (!a.NoTouchRequired && b.NoTouchRequired)
}

// chooseLaxest returns the options that allow all logins that a or b allows.
func chooseLaxest(a, b cluster.KeyOptions) cluster.KeyOptions {
	return cluster.KeyOptions{NoTouchRequired: a.NoTouchRequired || b.NoTouchRequired, VerifyRequired: a.VerifyRequired && b.VerifyRequired}
}

// merge adds an earlier record, which a node may have missed as well. It modifies p.Options.
func (p NarrowedPerson) merge(earlier NarrowedPerson) NarrowedPerson {
	all := slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(p.Was, earlier.Was)), netip.Prefix.Compare))
	if len(p.Was) == 0 || len(earlier.Was) == 0 || len(all) > candmap.MaxFrom {
		all = nil
	}
	for key, a := range earlier.Options {
		p.Options[key] = chooseLaxest(a, p.Options[key])
	}
	p.Was = all
	p.Expires = times.PickLaterExpiry(p.Expires, earlier.Expires)
	p.Reach = p.unite(earlier.Reach)
	return p
}

// coversPlaces reports whether a allows all logins that b does. An empty list allows all.
func coversPlaces(a, b []netip.Prefix) bool {
	return len(a) == 0 || (len(b) > 0 && !slices.ContainsFunc(b, func(n netip.Prefix) bool { return !coversNetwork(a, n) }))
}
