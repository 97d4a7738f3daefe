package finding

import (
	"slices"
	"strings"
)

// A dismissal is a remedy whose command permanently hides entries from the list of revoked access that
// may still work. The user must see everything that the command will hide. The command for a single
// finding therefore lists only that finding's entry IDs, and the command for a group lists the IDs of
// all members.
//
// For the same reason, a finding with a dismissal is displayed with all its details. The dismissal is
// left out if there are too many details to display, or if some details were dropped.

// DismissCommand is the command that removes entries from the list of remaining access. It takes the
// entries' IDs as arguments.
const DismissCommand = "gnt-cluster remaining dismiss"

// A group of findings is offered a dismiss command only if it has at most this many detail lines and
// entry IDs.
const (
	maxDismissedLines = 20
	maxDismissedIDs   = 100
)

func (r Remedy) isDismissal() bool { return strings.HasPrefix(r.Command, DismissCommand+" ") }

func (r Remedy) listDismissed() []string {
	return strings.Fields(strings.TrimPrefix(r.Command, DismissCommand))
}

// findDismissalCondition looks for a remedy that runs DismissCommand for the whole finding. It returns
// that remedy's Condition, or "" if there is no such remedy. A command that dismisses a login session
// is ignored, because it covers only part of the finding.
func (f Finding) findDismissalCondition() string {
	for _, r := range f.Remedies {
		if r.isDismissal() && !strings.HasPrefix(r.Command, DismissCommand+" session-") {
			return r.Condition
		}
	}
	return ""
}

// joinDismissals returns the remedies of group, with all dismiss commands that have the same Condition
// merged into one. The merged command lists the IDs of all members, and takes the position of the last
// command that it replaces. If the group is too large, the dismiss commands are withheld.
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

// withholdDismissals replaces any dismiss commands in remedies with a single command that lists the
// entries individually, each with its own dismiss command.
func withholdDismissals(remedies []Remedy) []Remedy {
	if !slices.ContainsFunc(remedies, Remedy.isDismissal) {
		return remedies
	}
	return append(slices.DeleteFunc(slices.Clone(remedies), Remedy.isDismissal),
		RunInCluster("gnt-cluster remaining --entries").WithCondition("to see each entry with the command that dismisses it"))
}
