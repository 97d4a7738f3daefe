package state

import (
	"slices"
	"time"

	"rolekey/internal/remaining"
)

// maxKnownTo limits GrantValue.KnownTo.
const maxKnownTo = 16

// exposeSecret records that the secret v is known to the former candidates in lost. An empty lost means
// that it is known to somebody who cannot become a candidate again, such as a removed machine.
func (d *draft) exposeSecret(v *GrantValue, lost []LostRole) {
	switch {
	case d.FeatureLevel < remaining.LevelMachines:
	case len(lost) == 0 || len(v.KnownTo) >= maxKnownTo:
		v.KnownTo = nil
	case len(v.KnownTo) == 0 && !v.Exposed.IsZero():
		v.KnownTo = append([]LostRole{{Time: v.Exposed}}, lost...)
	default:
		v.KnownTo = slices.Concat(v.KnownTo, lost)
	}
	v.Exposed = d.now
}

// followReturnedRoles undoes exposeSecret for the nodes that are candidates again in the same
// incarnation, since candidates are allowed to know all secrets. Each secret's Exposed time returns to
// its earlier value, so that if the administrator had dismissed the earlier exposure, it stays
// dismissed.
func (d *draft) followReturnedRoles() {
	if d.Grants == nil {
		return
	}

	for i, v := range d.Grants.Values {
		if slices.ContainsFunc(v.KnownTo, d.hasRoleAgain) {
			d.ownGrants()
			v.KnownTo, v.Exposed = d.dropReturnedRoles(v.KnownTo)
			d.Grants.Values[i] = v
		}
	}

	isAffected := func(r ReplacedSecret) bool { return slices.ContainsFunc(r.KnownTo, d.hasRoleAgain) }
	if !slices.ContainsFunc(d.Grants.Replaced, isAffected) {
		return
	}

	var kept []ReplacedSecret
	for _, r := range d.Grants.Replaced {
		if isAffected(r) {
			r.KnownTo, r.Exposed = d.dropReturnedRoles(r.KnownTo)
		}
		if !r.Exposed.IsZero() {
			kept = append(kept, r)
		}
	}
	d.ownGrants()
	d.Grants.Replaced = kept
}

// hasRoleAgain reports whether the node in l is a master candidate again, in the same incarnation in
// which it lost the role.
func (d *draft) hasRoleAgain(l LostRole) bool {
	n := d.Nodes[l.Node]
	return n != nil && n.listed() && n.Incarnation == l.Incarnation
}

// dropReturnedRoles returns losses without the nodes that are candidates again. last is the time of the
// newest remaining entry, or zero if none remains.
func (d *draft) dropReturnedRoles(losses []LostRole) (kept []LostRole, last time.Time) {
	kept = dropRecords(losses, d.hasRoleAgain)
	if len(kept) > 0 {
		last = kept[len(kept)-1].Time
	}
	return kept, last
}
