package finding

import (
	"slices"
	"strings"
)

// A dismissal hides what it covers for good, so its command must cover exactly the lines above it.
// A finding has only its own IDs, and a group those of all its members. A finding with a dismissal is
// displayed with all its details. One that has too many for that, or loses some, has no dismissal.

// DismissCommand takes entries off the list of remaining access. Their IDs follow it.
const DismissCommand = "gnt-cluster remaining dismiss"

// Limits of a group that has a dismissal.
const (
	maxDismissedLines = 20
	maxDismissedIDs   = 100
)

func (r Remedy) isDismissal() bool { return strings.HasPrefix(r.Command, DismissCommand+" ") }

func (r Remedy) listDismissed() []string {
	return strings.Fields(strings.TrimPrefix(r.Command, DismissCommand))
}

// findDismissalCondition returns when the whole finding may be dismissed, or "". The dismissal of a
// session is about a part of it.
func (f Finding) findDismissalCondition() string {
	for _, r := range f.Remedies {
		if r.isDismissal() && !strings.HasPrefix(r.Command, DismissCommand+" session-") {
			return r.Condition
		}
	}
	return ""
}

// joinDismissals returns the remedies of a group with one dismissal for each condition. It has the
// IDs of all members, and stands where the last one stood.
func joinDismissals(group Finding, members List) (remedies []Remedy) {
	ids := map[string][]string{}
	for _, f := range members {
		for _, r := range f.Remedies {
			if r.isDismissal() {
				ids[r.Condition] = append(ids[r.Condition], r.listDismissed()...)
			}
		}
	}
	isTooLong := len(ids) > 0 && group.countDetails() > maxDismissedLines
	for _, r := range group.Remedies {
		if r.isDismissal() {
			ids[r.Condition] = dropDuplicates(ids[r.Condition])
			r.Command = DismissCommand + " " + strings.Join(ids[r.Condition], " ")
			remedies = slices.DeleteFunc(remedies, func(earlier Remedy) bool { return earlier == r })
			isTooLong = isTooLong || len(ids[r.Condition]) > maxDismissedIDs
		}
		remedies = append(remedies, r)
	}
	if isTooLong {
		return withholdDismissals(remedies)
	}
	return remedies
}

// withholdDismissals replaces all dismissals by the command that prints each entry with its own.
func withholdDismissals(remedies []Remedy) []Remedy {
	if !slices.ContainsFunc(remedies, Remedy.isDismissal) {
		return remedies
	}
	return append(slices.DeleteFunc(slices.Clone(remedies), Remedy.isDismissal),
		RunInCluster("gnt-cluster remaining --entries").WithCondition("to see each entry with the command that dismisses it"))
}
