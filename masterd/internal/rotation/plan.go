package rotation

import (
	"slices"

	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/masterd/state"
)

// MakePlan says where the rotations stand, and which step is possible. in.Notes must follow in.State.
func MakePlan(in Input) Plan {
	if len(ListAuthorities(in.State)) > 0 && !in.State.Grants.Held.IsZero() {
		return planRecovered(&in)
	}

	courses := listCourses(&in)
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

// PlanAuthority returns the next step of one authority, whatever the others do, or nil.
func PlanAuthority(in Input, authority string) *Change {
	if in.isShared() || !in.State.Grants.Held.IsZero() {
		if change := MakePlan(in).Change; change != nil && slices.Contains(change.Authorities, authority) {
			return change
		}
		return nil
	}
	for _, c := range listCourses(&in) {
		if c.Name == authority {
			return c.planStep()
		}
	}
	return nil
}

// endings has the step that ends each phase.
var endings = map[grants.Phase]string{
	grants.PhaseTrust: state.AuthoritiesSwitch, grants.PhaseIssue: state.AuthoritiesRetire, grants.PhaseDrop: state.AuthoritiesFinish,
}

// planStep returns the next step of one authority, or nil. A next root does not wait for the former
// ones to leave, unless there is no room for it.
func (c *course) planStep() *Change {
	switch {
	case c.isReady():
		return &Change{Step: endings[c.phase], Authorities: []string{c.Name}, Skipped: c.listSkipped(), Unconfirmed: c.silent}
	case c.canPrepare() && !c.in.Overheard:
		return &Change{Step: state.AuthoritiesPrepare, Authorities: []string{c.Name}, Fresh: []string{c.Name}}
	}
	return nil
}

// planShared returns the next step with the commands of state.LevelGrants. These switch all next
// roots at once, and retire all former ones at once, when no authority has a next one.
func planShared(in *Input, courses []*course) *Change {
	for _, c := range courses {
		if c.phase == grants.PhaseDrop && c.isReady() {
			return c.planStep()
		}
	}
	group := selectFront(courses)
	isExpiring := slices.ContainsFunc(courses, (*course).isExpiring)
	if len(group) > 0 && (isExpiring || !slices.ContainsFunc(group, func(c *course) bool { return !c.isReady() })) {
		change := &Change{Step: endings[group[0].phase], Authorities: listNames(group), Shared: true}
		for _, c := range group {
			change.Skipped = append(change.Skipped, c.listSkipped()...)
			change.Unconfirmed = append(change.Unconfirmed, c.silent...)
		}
		return change
	}
	if fresh := listNames(selectCourses(courses, (*course).canPrepare)); len(fresh) > 0 && !in.Overheard {
		return &Change{Step: state.AuthoritiesPrepare, Authorities: fresh, Fresh: fresh, Shared: true}
	}
	return nil
}

// selectFront returns the authorities that the next shared phase moves.
func selectFront(courses []*course) []*course {
	if next := selectCourses(courses, func(c *course) bool { return c.Next }); len(next) > 0 {
		return next
	}
	return selectCourses(courses, func(c *course) bool { return c.phase == grants.PhaseIssue })
}

// shareWaits shows for a rotation that could go on what the others wait for.
func shareWaits(rotations []grants.Rotation, courses []*course) {
	blockers := selectCourses(selectFront(courses), func(c *course) bool { return !c.isReady() })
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

func selectCourses(courses []*course, keep func(*course) bool) []*course {
	return slices.DeleteFunc(slices.Clone(courses), func(c *course) bool { return !keep(c) })
}

func listNames(courses []*course) (names []string) {
	for _, c := range courses {
		names = append(names, c.Name)
	}
	return names
}
