package state

import (
	"slices"
	"time"

	"rolekey/internal/remaining"
)

// maxKnownTo limits GrantValue.KnownTo.
const maxKnownTo = 16

// exposeSecret records that the nodes in lost know a secret. If there are none, it is somebody who cannot
// become a candidate again, such as a removed machine.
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

// followReturnedRoles undoes exposeSecret for the installations that are candidates again, and so may
// know all secrets. Exposed gets its earlier value, for which a dismissal still holds.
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

// hasRoleAgain reports whether the installation that lost the role is a candidate again.
func (d *draft) hasRoleAgain(l LostRole) bool {
	n := d.Nodes[l.Node]
	return n != nil && n.listed() && n.Incarnation == l.Incarnation
}

// dropReturnedRoles returns the losses that still hold, and the time of the last one, or zero.
func (d *draft) dropReturnedRoles(losses []LostRole) (kept []LostRole, last time.Time) {
	kept = dropRecords(losses, d.hasRoleAgain)
	if len(kept) > 0 {
		last = kept[len(kept)-1].Time
	}
	return kept, last
}
