package finding

import (
	"cmp"
	"slices"
	"time"
)

// MaxNamed is the number of subjects of one kind that a text names. It counts the others.
const MaxNamed = 3

// cause is what the findings of one group have in common.
type cause struct {
	code      Code
	severity  Severity
	text      string
	advisory  bool
	dismissal string // its condition
}

// GroupByCause merges the findings that differ only in subjects, people, expiry and remedies. A
// group has all subjects and people, and expires when its last member does. It has the remedies of
// its first MaxNamed members that have any of their own, and the dismissals of all. Open findings come
// first, and among them the most urgent.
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
	group.Subjects, group.People, group.Remedies, group.Omitted = nil, nil, nil, 0
	var remedies [][]Remedy
	for _, f := range members {
		group.Subjects = append(group.Subjects, f.Subjects...)
		group.People = append(group.People, f.People...)
		group.Omitted += f.Omitted
		group.Until = findLaterExpiry(group.Until, f.Until)
		known := slices.ContainsFunc(remedies, func(r []Remedy) bool { return slices.EqualFunc(r, f.Remedies, isSameStep) })
		if len(f.Remedies) > 0 && len(remedies) < MaxNamed && !known {
			remedies = append(remedies, f.Remedies)
		}
	}
	group.Subjects, group.People = dropDuplicates(group.Subjects), dropDuplicates(group.People)
	group.Remedies = interleaveRemedies(remedies)
	group.Remedies = joinDismissals(group, members)
	return group
}

// isSameStep reports whether two remedies become one in a group.
func isSameStep(a, b Remedy) bool {
	return a == b || a.isDismissal() && b.isDismissal() && a.Condition == b.Condition
}

// interleaveRemedies returns the first remedy of each list, then the second, and so on. So steps
// keep their order, and the remedies with one condition stand together.
func interleaveRemedies(lists [][]Remedy) (all []Remedy) {
	for i := 0; ; i++ {
		var step []Remedy
		for _, list := range lists {
			if i < len(list) {
				step = append(step, list[i])
			}
		}
		if step == nil {
			return all
		}
		all = append(all, dropDuplicates(step)...)
	}
}

// findLaterExpiry returns the later of two times; nil stands for never.
func findLaterExpiry(a, b *time.Time) *time.Time {
	if a == nil || b != nil && a.After(*b) {
		return a
	}
	return b
}
