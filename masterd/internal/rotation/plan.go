package rotation

import (
	"slices"

	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/masterd/state"
)

// MakePlan returns the status of all service CA rotations and the next possible step. in.Notes must be
// up to date with in.State; see FollowNotes.
func MakePlan(in Input) Plan {
	if len(ListAuthorities(in.State)) > 0 && !in.State.Grants.Held.IsZero() {
		return planRecovered(&in)
	}

	courses := listCARotations(&in)
	p := Plan{Rotations: []grants.Rotation{}}
	for _, c := range courses {
		p.Rotations = append(p.Rotations, c.describe(len(courses) == 1))
		p.Ask = append(p.Ask, c.listUnsettled()...)
		p.Delaying = append(p.Delaying, c.listDelaying()...)
		p.Pending = p.Pending || c.hasOpen(pending, queued) || c.canPrepare()
		p.Failed = p.Failed || c.hasOpen(failed)
	}
	p.Ask, p.Delaying = sortNodes(p.Ask), sortNodes(p.Delaying)

	if in.isShared() {
		p.Change = planShared(&in, courses)
		shareWaits(p.Rotations, courses)
		return p
	}

	for _, c := range courses {
		p.Change = c.planStep()
		if p.Change != nil {
			break
		}
	}
	return p
}

// PlanAuthority returns the next rotation step for the given CA, even if MakePlan would advance another
// CA first. It returns nil if no step is possible.
func PlanAuthority(in Input, authority string) *Change {
	if in.isShared() || !in.State.Grants.Held.IsZero() {
		if change := MakePlan(in).Change; change != nil && slices.Contains(change.Authorities, authority) {
			return change
		}
		return nil
	}
	for _, c := range listCARotations(&in) {
		if c.Name == authority {
			return c.planStep()
		}
	}
	return nil
}

// endings maps each phase of a rotation to the step that ends it.
var endings = map[grants.Phase]string{
	grants.PhaseTrust: state.AuthoritiesSwitch, grants.PhaseIssue: state.AuthoritiesRetire, grants.PhaseDrop: state.AuthoritiesFinish,
}

// planStep returns the next step of this CA's rotation, or nil if none is possible. It may prepare a
// new root certificate before the previous ones have been dropped, unless the CA already has the
// maximum number.
func (c *caRotation) planStep() *Change {
	switch {
	case c.isReady():
		return &Change{Step: endings[c.phase], Authorities: []string{c.Name}, Skipped: c.listSkipped(), Unconfirmed: c.unconfirmedServices}
	case c.canPrepare() && !c.in.Overheard:
		return &Change{Step: state.AuthoritiesPrepare, Authorities: []string{c.Name}, Fresh: []string{c.Name}}
	}
	return nil
}

// planShared returns the next rotation step for a cluster whose feature level is too low to rotate each
// service CA separately. Such a cluster has only the raft commands of state.LevelGrants, which act on
// all CAs together. One command switches every CA to its next root certificate. Another retires all
// previous roots once no CA has a next root.
func planShared(in *Input, courses []*caRotation) *Change {
	for _, c := range courses {
		if c.phase == grants.PhaseDrop && c.isReady() {
			return c.planStep()
		}
	}

	group := selectFront(courses)
	isExpiring := slices.ContainsFunc(courses, (*caRotation).isExpiring)
	if len(group) > 0 && (isExpiring || !slices.ContainsFunc(group, func(c *caRotation) bool { return !c.isReady() })) {
		change := &Change{Step: endings[group[0].phase], Authorities: listNames(group), Shared: true}
		for _, c := range group {
			change.Skipped = append(change.Skipped, c.listSkipped()...)
			change.Unconfirmed = append(change.Unconfirmed, c.unconfirmedServices...)
		}
		return change
	}

	if fresh := listNames(selectCARotations(courses, (*caRotation).canPrepare)); len(fresh) > 0 && !in.Overheard {
		return &Change{Step: state.AuthoritiesPrepare, Authorities: fresh, Fresh: fresh, Shared: true}
	}
	return nil
}

// selectFront returns the rotations that the next step advances when all CAs must move together. These
// are the CAs with a next root certificate or, if there are none, the CAs in the issue phase.
func selectFront(courses []*caRotation) []*caRotation {
	if next := selectCARotations(courses, func(c *caRotation) bool { return c.Next }); len(next) > 0 {
		return next
	}
	return selectCARotations(courses, func(c *caRotation) bool { return c.phase == grants.PhaseIssue })
}

// shareWaits is used when all CAs must advance together, so that a rotation may be ready but held up by
// others. To explain the delay, shareWaits copies the awaited services and the remedies of the blocking
// rotations into each ready rotation.
func shareWaits(rotations []grants.Rotation, courses []*caRotation) {
	blockers := selectCARotations(selectFront(courses), func(c *caRotation) bool { return !c.isReady() })
	for i, c := range courses {
		if c.phase == grants.PhaseDrop || !c.isReady() {
			continue
		}

		for _, b := range blockers {
			r := &rotations[i]
			other := b.describe(true)
			r.Awaited = append(r.Awaited, other.Awaited...)
			r.Repairs = lists.AppendNew(r.Repairs, other.Repairs...)
			if other.NeedsStep {
				r.NeedsStep, r.Command = true, other.Command
			}
		}
	}
}

func selectCARotations(courses []*caRotation, keep func(*caRotation) bool) []*caRotation {
	return slices.DeleteFunc(slices.Clone(courses), func(c *caRotation) bool { return !keep(c) })
}

func listNames(courses []*caRotation) (names []string) {
	for _, c := range courses {
		names = append(names, c.Name)
	}
	return names
}
