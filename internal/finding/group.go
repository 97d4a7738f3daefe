package finding

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/internal/times"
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
// group has all subjects and people, and expires when its last member does. It has the remedies
// that mergeRemedies selects, and the dismissals of all. Open findings come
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

// isSameStep reports whether two remedies become one in a group.
func isSameStep(a, b Remedy) bool {
	return isSameButForNode(a, b) || (a.isDismissal() && b.isDismissal() && a.Condition == b.Condition)
}

// mergeRemedies returns the remedies of the first MaxNamed members that have any of their own, each for
// all nodes on which it is equal. The first remedies of all members come first, then the second ones,
// and so on. So steps keep their order, and the remedies with one condition stand together.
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

// countUnadvised counts the members that have a command which is not among the remedies.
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

// markOmitted keeps a shortened list of remedies from reading as if it were complete.
func markOmitted(remedies []Remedy, omitted int) []Remedy {
	if omitted == 0 {
		return remedies
	}
	return append(remedies, GiveAdvice("run the corresponding commands").WithCondition(fmt.Sprintf("for %d more", omitted)))
}
