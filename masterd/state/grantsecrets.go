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
	hasReturned := func(l LostRole) bool {
		n := d.Nodes[l.Node]
		return n != nil && n.listed() && n.Incarnation == l.Incarnation
	}
	isAffected := func(v GrantValue) bool { return slices.ContainsFunc(v.KnownTo, hasReturned) }
	if d.Grants == nil || !slices.ContainsFunc(d.Grants.Values, isAffected) {
		return
	}
	d.ownGrants()
	for i := range d.Grants.Values {
		if v := &d.Grants.Values[i]; isAffected(*v) {
			v.KnownTo = dropRecords(v.KnownTo, hasReturned)
			v.Exposed = time.Time{}
			if len(v.KnownTo) > 0 {
				v.Exposed = v.KnownTo[len(v.KnownTo)-1].Time
			}
		}
	}
}
