package remaining

import (
	"cmp"
	"slices"

	"rolekey/internal/report/finding"
)

// HiddenName replaces a person's name in lists shown to callers who are not allowed to see names.
const HiddenName = "(hidden)"

// HidePeople returns a copy of the list without people's names and keys. It also clears the IDs of
// people's entries and sorts the list again, because an ID or the order by name could confirm a guessed
// name.
func (l List) HidePeople() List {
	out := append(List{}, l...)
	for i, e := range out {
		if e.Holder.Kind == Person {
			e.ID, e.Holder.Name = "", HiddenName
		} else if !e.mentionsPeople() {
			continue
		}

		e.Keys = nil
		e.Logins = nil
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

// mentionsPeople reports whether the text of an entry whose holder is a machine reveals people. The entry
// of a removed machine says whose keys the machine accepts. A machine key's entry without a node says
// which administrator has the key. FurtherKeys may stand for people. The field People cannot decide this,
// because jobs do not store it.
func (e Entry) mentionsPeople() bool {
	return e.Reason == RemovedMachine || e.Holder == FurtherKeys || (e.Reason == MachineKey && e.Node == "")
}

// HideAccounts redacts a finding about the search for revoked keys, keeping only node names as its
// subjects. The subjects' details are removed because they contain account names, which reveal people's
// names.
func HideAccounts(f finding.Finding) finding.Finding {
	f.Subjects = finding.About(finding.KindNode, f.ListNames(finding.KindNode)...)
	f.People = nil
	return f
}
