package finding

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/internal/times"
)

// MaxNamed is the maximum number of subjects of one kind that a message lists by name. Further subjects
// are only counted.
const MaxNamed = 3

// cause is the key by which GroupByCause groups findings.
type cause struct {
	code      Code
	severity  Severity
	text      string
	advisory  bool
	dismissal string // the Condition of the finding's dismiss command, if it has one
}

// GroupByCause merges the findings that differ only in subjects, people, expiry and remedies. Findings
// stay separate if their dismiss commands (see DismissCommand) have different conditions.
//
// A merged finding has the subjects and people of all its members, and expires when the last member
// does. It has the remedies that mergeRemedies selects, and dismiss commands that cover all members.
//
// The result is sorted with advisory findings last, and otherwise by decreasing severity.
func (l List) GroupByCause() List {
	members := map[cause]List{}
	var causes []cause
	for _, f := range l {
		c := cause{f.Code, f.Severity, f.Text, f.Advisory, f.findDismissalCondition()}
		if members[c] == nil {
			causes = append(causes, c)
		}
		members[c] = append(members[c], f)
	}

	groups := make(List, len(causes))
	for i, c := range causes {
		groups[i] = mergeFindings(members[c])
	}

	slices.SortStableFunc(groups, func(a, b Finding) int { return cmp.Compare(b.rankUrgency(), a.rankUrgency()) })
	return groups
}

func (f Finding) rankUrgency() int {
	if f.Advisory {
		return f.Severity.Rank()
	}
	return f.Severity.Rank() + len(ListSeverities())
}

func mergeFindings(members List) Finding {
	group := members[0]
	group.Subjects = nil
	group.People = nil
	group.Remedies = nil
	group.Omitted = 0

	for _, f := range members {
		group.Subjects = append(group.Subjects, f.Subjects...)
		group.People = append(group.People, f.People...)
		group.Omitted += f.Omitted
		group.Until = times.PickLaterOptionalExpiry(group.Until, f.Until)
	}

	group.Subjects = dropDuplicates(group.Subjects)
	group.People = dropDuplicates(group.People)
	group.Remedies = mergeRemedies(members)
	group.Remedies = joinDismissals(group, members)
	return group
}

// isSameStep reports whether a and b are merged into one step when findings are grouped: they differ at
// most in their node, or are dismiss commands with the same condition.
func isSameStep(a, b Remedy) bool {
	return isSameButForNode(a, b) || (a.isDismissal() && b.isDismissal() && a.Condition == b.Condition)
}

// mergeRemedies combines the remedies of findings that are grouped together. Each finding has a list of
// remedies, and the first MaxNamed distinct lists are kept. A remedy from those lists is repeated for
// every node that needs it.
//
// The lists are interleaved: all first steps, then all second steps, and so on. This preserves the
// order of the steps, and keeps remedies with the same condition together.
func mergeRemedies(members List) (all []Remedy) {
	var named [][]Remedy
	steps := 0
	for _, f := range members {
		known := slices.ContainsFunc(named, func(r []Remedy) bool { return slices.EqualFunc(r, f.Remedies, isSameStep) })
		if len(f.Remedies) > 0 && len(named) < MaxNamed && !known {
			named = append(named, f.Remedies)
			steps = max(steps, len(f.Remedies))
		}
	}

	for i := range steps {
		var step []Remedy
		for _, list := range named {
			for _, f := range members {
				if i < min(len(list), len(f.Remedies)) && isSameButForNode(list[i], f.Remedies[i]) {
					step = append(step, f.Remedies[i])
				}
			}
		}
		all = append(all, dropDuplicates(step)...)
	}

	return markOmitted(all, countUnadvised(members, all))
}

func isSameButForNode(a, b Remedy) bool {
	if a.Node != "" && b.Node != "" {
		a.Node = b.Node
	}
	return a == b
}

// countUnadvised returns the number of members for which at least one command is missing from remedies.
// Dismiss commands are ignored.
func countUnadvised(members List, remedies []Remedy) (n int) {
	kept := make(map[Remedy]bool, len(remedies))
	for _, r := range remedies {
		kept[r] = true
	}
	for _, f := range members {
		if slices.ContainsFunc(f.Remedies, func(r Remedy) bool { return r.Command != "" && !r.isDismissal() && !kept[r] }) {
			n++
		}
	}
	return n
}

// markOmitted appends a note to a shortened list of remedies, so that it does not look complete.
// omitted is the number of findings or nodes whose commands were left out. If it is zero, nothing is
// appended.
func markOmitted(remedies []Remedy, omitted int) []Remedy {
	if omitted == 0 {
		return remedies
	}
	return append(remedies, GiveAdvice("run the corresponding commands").WithCondition(fmt.Sprintf("for %d more", omitted)))
}
