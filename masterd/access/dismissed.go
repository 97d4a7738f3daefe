package access

import (
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

// A dismissal takes an entry off the list, but does not end the access. So the summary of a revocation
// mentions the dismissed entries of the same person or node for as long as they are reported.

// isWaived reports whether the administrator has dismissed the cause of f for all holders, by declaring
// that a source has no keys of people, that a machine is gone, or that a session with an unknown key
// may stay. No summary mentions such access.
//
// Three causes belong to one holder, and are never waived: a key in an account, a leftover session with
// a known key, and the line that admits the connections of a machine key.
func (f accessPath) isWaived(dismissed map[string]bool) bool {
	isOfOneHolder := f.reason == remaining.OtherAccount || f.reason == remaining.LeftRunning || f.reason == remaining.MachineKey
	return dismissed[f.cause] && !isOfOneHolder
}

// selectPeople returns the entries of list whose holder is one of the named people.
func selectPeople(list remaining.List, names []string) remaining.List {
	return slices.DeleteFunc(list.SelectPeople(), func(e remaining.Entry) bool { return !slices.Contains(names, e.Holder.Name) })
}

// describeDismissed returns a finding that counts the dismissed entries and names their nodes, as in "2
// dismissed entries on node1". about names the entries' holders. It returns nil if there are no entries.
func describeDismissed(about []finding.Subject, dismissed remaining.List) finding.List {
	if len(dismissed) == 0 {
		return nil
	}

	text := fmt.Sprint(len(dismissed), " dismissed entries")
	if len(dismissed) == 1 {
		text = "1 dismissed entry"
	}
	return finding.List{makeNotice(remaining.CodeDismissed, about, text+" "+formatPlaces(dismissed))}
}

// PreviewSummary returns the summary for a dry run that removes the given people and expects no entry
// for them. in must be the result of [Input.AssumeEnforced]. The result is nil unless a dismissed entry
// of these people would still be reported, because the command itself prints the plain "none is
// expected".
func PreviewSummary(in Input, people []string) finding.List {
	_, dismissed := newAssessment(in).listEntries()
	about := finding.About(finding.KindPerson, people...)
	list := describeDismissed(about, selectPeople(dismissed, people))
	if len(list) == 0 {
		return nil
	}
	return append(list, describeSummary(joinPeople(people), about, "none is expected"+remaining.FormatDismissed(list), nil))
}
