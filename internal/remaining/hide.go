package remaining

import (
	"cmp"
	"slices"

	"rolekey/internal/finding"
)

// HiddenName stands for the name of a person in a list for those who may not know it.
const HiddenName = "(hidden)"

// HidePeople returns the list without names and keys of people. IDs go, too, because they would
// confirm a guessed name, and so does the order by name.
func (l List) HidePeople() List {
	out := append(List{}, l...)
	for i, e := range out {
		if e.Holder.Kind == Person {
			e.ID, e.Holder.Name = "", HiddenName
		} else if e.Reason != RemovedMachine { // its entry says whose keys it accepts
			continue
		}
		e.Keys = nil
		e.Brief = nil
		e.Detail = string(e.Reason)
		e.Remedy = "on the master: gnt-cluster remaining"
		e.Nodes = nil
		e.People = nil
		e.Causes = nil
		e.CauseDetails = nil
		e.Remedies = []finding.Remedy{finding.RunInCluster("gnt-cluster remaining").WithCondition("for details, with the permission admin")}
		out[i] = e
	}
	slices.SortStableFunc(out, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Holder.Name, b.Holder.Name), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Reason, b.Reason))
	})
	return out
}

// HideAccounts returns a finding about the search for revoked keys without the details, because the
// names of accounts are those of people.
func HideAccounts(f finding.Finding) finding.Finding {
	f.Subjects = finding.About(finding.KindNode, f.ListNames(finding.KindNode)...)
	f.People = nil
	return f
}
