package rotation

import (
	"slices"

	"rolekey/internal/grants"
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
		p.Ask = append(p.Ask, c.listNodesToAsk()...)
		p.Delaying = append(p.Delaying, c.listDelaying()...)
		p.Pending = p.Pending || c.hasOpen(pending, queued) || c.canPrepare()
		p.Failed = p.Failed || c.hasOpen(failed)
	}
	p.Ask, p.Delaying = sortNodes(p.Ask), sortNodes(p.Delaying)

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
	if !in.State.Grants.Held.IsZero() {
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
