package sshfiles

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// limits are the restrictions in the authorized_keys line of a person's key.
type limits struct {
	From    []netip.Prefix     `json:"from,omitempty"` // allowed source networks; empty means any
	Until   time.Time          `json:"until,omitzero"` // expiry time; zero means that the key does not expire
	Options cluster.KeyOptions `json:"options,omitzero"`
}

// limitsByKey maps the fingerprint of a key to its restrictions.
type limitsByKey map[string]limits

func listLimits(people []sshkeys.Person) limitsByKey {
	out := limitsByKey{}
	for _, p := range people {
		for _, k := range p.Keys {
			out[sshkeys.Fingerprint(k)] = limits{p.From, p.Until.UTC(), p.Options.Find(k)}
		}
	}
	return out
}

// readLimits returns the restrictions on each person's key in the cluster's lines of the file at path.
func (f *Files) readLimits(path string) (limitsByKey, error) {
	text, err := readKeys(path)
	out := limitsByKey{}
	own := f.owner().ListOwnKeys(text)
	for _, p := range f.owner().ListPersonLines(text, f.cfg.SSHD.Zone()) {
		k := own[slices.IndexFunc(own, func(k sshkeys.OwnKey) bool { return k.Key.Equal(p.Key) })]
		out[sshkeys.Fingerprint(p.Key)] = limits{k.From, p.Until, k.Options}
	}
	return out, err
}

// narrowKey returns a copy of p that has only the key k, and is restricted to what both p and l allow
// in options, expiry and source addresses. ok is false if no source address satisfies both.
func (l limits) narrowKey(p sshkeys.Person, k cluster.SSHKey) (_ sshkeys.Person, ok bool) {
	o := p.Options.Find(k)
	o.NoTouchRequired = o.NoTouchRequired && l.Options.NoTouchRequired
	o.VerifyRequired = o.VerifyRequired || l.Options.VerifyRequired
	p.Keys = []cluster.SSHKey{k}
	p.Options = p.Options.With(k, o)

	if !l.Until.IsZero() && l.Until.Before(p.Until) {
		p.Until = l.Until
	}

	if len(p.From) == 0 || len(l.From) == 0 {
		p.From = slices.Concat(p.From, l.From)
		return p, true
	}
	p.From = append(selectWithin(p.From, l.From), selectWithin(l.From, p.From)...)
	slices.SortFunc(p.From, func(a, b netip.Prefix) int { return strings.Compare(a.String(), b.String()) })
	p.From = slices.Compact(p.From)
	return p, len(p.From) > 0
}

// selectWithin returns the networks in list that are contained in some network in outer.
func selectWithin(list, outer []netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(list), func(p netip.Prefix) bool {
		return !slices.ContainsFunc(outer, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Contains(p.Addr()) })
	})
}
