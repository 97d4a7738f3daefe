package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
)

// ReturnedConfirm records that the administrator wants a holder to keep the revoked access that a
// recovery restored. It does not apply to a node's suspended grants. Those are confirmed with
// GrantsConfirm, whose plan lists the files that change.
type ReturnedConfirm struct {
	Holder HolderKind `json:"holder"`
	Name   string     `json:"name"`
}

func (c *ReturnedConfirm) level() int { return LevelVerbatim }

// Covers reports whether the confirmation applies to the access r.
func (c *ReturnedConfirm) Covers(s *State, r *Returned) bool {
	return r.Kind.Holder() == c.Holder && s.NameHolder(r) == c.Name && (r.Kind != ReturnedGrants || !r.IsSuspended())
}

func (c *ReturnedConfirm) apply(d *draft) error {
	covers := func(r Returned) bool { return c.Covers(d.State, &r) }
	if !slices.ContainsFunc(d.ListReturned(), covers) {
		return cluster.Errorf(cluster.CodeNotFound, "nothing of %.20s %.80q awaits confirmation", c.Holder, c.Name).
			WithHint("gnt-cluster suspended lists what does, each with its command")
	}
	next := d.copyRecovered()
	next.Returned = slices.DeleteFunc(next.Returned, covers)
	d.mapMayChange = true
	return nil
}

// confirmGrants updates d.Recovered after the administrator has confirmed the grants of the given
// nodes. If these grants were suspended after a cluster recovery, the suspension ends. The grants are
// also exempt from later suspensions.
func (d *draft) confirmGrants(nodes []cluster.NodeID) {
	if d.Recovered == nil {
		return
	}

	confirmed := map[cluster.NodeID]bool{}
	for _, id := range nodes {
		confirmed[id] = true
	}
	covers := func(r Returned) bool { return r.Kind == ReturnedGrants && confirmed[r.Node] }

	next := d.copyRecovered()
	next.Returned = slices.DeleteFunc(next.Returned, covers)
	for i, r := range next.Restored {
		next.Restored[i].Regiven = r.Regiven || covers(r)
	}
}

// HasReturnedGrants reports whether a recovery has undone a change to the grants of the node id, and
// the administrator has yet to decide on that.
func (s *State) HasReturnedGrants(id cluster.NodeID) bool {
	return slices.ContainsFunc(s.ListReturned(), func(r Returned) bool { return r.Node == id && r.Kind == ReturnedGrants })
}

// releaseGrants ends suspensions of grants that have become unnecessary. A node's grants are suspended
// if a cluster recovery has undone changes to them. The suspension ends once the administrator has
// repeated these changes, so that the grants are the same as before the recovery.
func (d *draft) releaseGrants(before *State) {
	isHeld := func(r Returned) bool { return r.Kind == ReturnedGrants && r.IsSuspended() }
	if d.remote || !slices.ContainsFunc(d.ListReturned(), isHeld) {
		return
	}
	d.deriveGrants(before)
	for _, r := range d.ListReturned() {
		if old := d.Nodes[r.Node]; isHeld(r) && old != nil && !old.Flags.Offline && d.digestGrantsAsRecovered(r.Node) == r.Grants {
			n := *old
			n.HeldGrants = cluster.Digest{}
			d.putNode(&n)
		}
	}
}

// needsNoDecision reports whether r, revoked access that a recovery restored, needs no decision any more
// because it has since been removed or changed.
func (s *State) needsNoDecision(r *Returned) bool {
	switch {
	case s.identify(r) != r.Value:
		return true
	case r.Kind == ReturnedScope:
		return s.isScopeRepeated(r)
	case r.Kind == ReturnedMark:
		// The recovery had lost the node's WasScoped flag. A suspended entry means that the flag was
		// restored; the entry needs no decision once the administrator clears the flag by making the node
		// master capable. For any other entry the flag was not restored; the entry needs no decision once
		// something else sets the flag.
		return r.IsSuspended() != s.Nodes[r.Node].WasScoped
	case r.Kind == ReturnedSetting:
		return s.readSafeguards()[r.Name].laxity <= r.Laxity
	case r.Kind == ReturnedGrants:
		n := s.Nodes[r.Node]
		return !n.Flags.Offline && (s.rosterGrants(n).IsZero() || s.digestGrantsAsRecovered(r.Node) == r.Grants)
	}
	return false
}

// pruneRecovered cleans up d.Recovered. Access that the administrator has removed or changed is dropped
// from Recovered.Returned, and is marked as Regiven in Recovered.Restored. Nodes that have been removed
// or added again are dropped from Recovered.Unheard, because they cannot report their old map any more.
func (d *draft) pruneRecovered() {
	if r := d.Recovered; r == nil || len(r.Unheard)+len(r.Restored)+len(r.Returned) == 0 {
		return
	}

	next := d.copyRecovered()
	next.Returned = notEmpty(slices.DeleteFunc(next.Returned, func(r Returned) bool {
		return d.needsNoDecision(&r) || (r.Kind == ReturnedGrants && r.IsSuspended() && d.Nodes[r.Node].HeldGrants.IsZero())
	}))

	maps.DeleteFunc(next.Unheard, func(id cluster.NodeID, incarnation uint64) bool {
		return d.Nodes[id] == nil || d.Nodes[id].Incarnation != incarnation
	})
	if len(next.Unheard) == 0 {
		next.Unheard = nil
		next.Empty = nil
		next.Restored = nil
	}

	for i := range next.Restored {
		r := &next.Restored[i]
		r.Regiven = r.Regiven || d.identify(r) != r.Value
	}
}
