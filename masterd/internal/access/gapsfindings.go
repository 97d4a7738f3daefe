package access

import (
	"cmp"
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/lists"
	"rolekey/internal/remaining"
	"rolekey/internal/unchecked"
)

// adviceForGap says what root can do on a node to close a gap that no lasting property explains.
var adviceForGap = map[gap]string{
	gapNoReport:    "if this lasts, make sure that the machine and noded run, and correct what noded check reports",
	gapOlderNode:   "upgrade rolekey",
	gapHome:        "make that file or folder readable for root, or remove the cause that is named",
	gapConnection:  "end that connection, and set ExposeAuthInfo yes for all accounts in sshd_config",
	gapSSHD:        "restart that sshd if it hangs, or change sshd_config so that root can offer a key from 127.254.0.0/16",
	gapNotSearched: "if this lasts, correct what noded check reports",
	gapProcesses:   "if a file in /proc is named, end that process or let noded read it; otherwise upgrade rolekey",
	gapRootKeys: "if a file is named, take its key out of all nodes' key files, and move the file away; " +
		"otherwise start or upgrade noded",
}

// adviceForProperty has the advice for the lasting properties that a site can change.
var adviceForProperty = map[unchecked.Property]string{
	unchecked.RefusesProbe: "add root@127.254.0.0/16 and root@::1 to AllowUsers in sshd_config, " +
		"or these addresses to the Match block that admits root, and reload sshd",
	unchecked.CertAuthority: "revoke certificates at that authority, or delete the line if nobody needs it",
}

// listFindings returns one finding for each gap, from which the summary is made.
func (all gaps) listFindings() (list finding.List) {
	for _, g := range gapOrder {
		if places, ok := all[g]; ok {
			list = append(list, g.describePlaces(orderPlaces(places)))
		}
	}
	return list
}

// orderPlaces returns each place once, although the searches for several kinds of keys may have noted it.
// The lasting ones come last, because a display shows only the first places.
func orderPlaces(places []gapPlace) (ordered []gapPlace) {
	seen := map[gapPlace]bool{}
	for _, p := range places {
		if !seen[p] {
			seen[p] = true
			ordered = append(ordered, p)
		}
	}
	slices.SortStableFunc(ordered, func(a, b gapPlace) int { return cmp.Compare(a.lasting, b.lasting) })
	return ordered
}

// describePlaces returns a finding with one subject for each place. The names of accounts count as those of people.
func (g gap) describePlaces(places []gapPlace) finding.Finding {
	f := remaining.DescribeUnchecked(string(g), nil)
	for _, p := range places {
		f.Subjects = append(f.Subjects, finding.AboutNode(p.node, p.subject)...)
		namesAccount := (g == gapHome || g == gapConnection) && p.subject != ""
		if namesAccount && len(f.People) < maxNames {
			f.People = lists.AppendNew(f.People, p.subject)
		}
	}
	return f
}

// listExplanations returns one finding for each gap, with its reasons and remedies.
func (all gaps) listExplanations() (list finding.List) {
	for _, g := range gapOrder {
		if places, ok := all[g]; ok {
			list = append(list, g.explainPlaces(orderPlaces(places)))
		}
	}
	return list
}

func (g gap) explainPlaces(places []gapPlace) finding.Finding {
	f := g.describePlaces(places)
	f.Code = remaining.CodeNotSearched
	for i, p := range places {
		f.Subjects[i].Detail = g.formatReason(p)
		f.Remedies = append(f.Remedies, g.listRemedies(p)...)

		mayNameAnybody := (g == gapNotSearched || g == gapOtherCheck) && f.Subjects[i].Detail != ""
		if mayNameAnybody {
			f.People = []string{remaining.HiddenName}
		}
	}

	f.Remedies = slices.Compact(f.Remedies)
	return f
}

func (g gap) formatReason(p gapPlace) string {
	reasonHasSubject := g == gapDirectory || g == gapConnection
	if p.subject == "" || p.reason == "" || reasonHasSubject {
		return cmp.Or(p.reason, p.subject)
	}
	return p.subject + ": " + p.reason
}

// listRemedies returns the remedies for one place. They quote nothing that a node has said, so every
// reader may see them.
func (g gap) listRemedies(p gapPlace) []finding.Remedy {
	advice := adviceForGap[g]
	switch {
	case p.lasting != "":
		advice = adviceForProperty[p.lasting]
	case g == gapDirectory && p.subject != "": // an older release does not mark it as lasting
		advice = "upgrade rolekey"
	case g == gapDirectory:
		advice = "make /etc/nsswitch.conf readable"
	case g == gapOtherCheck:
		return []finding.Remedy{finding.GiveAdvice("upgrade rolekey on the master")}
	case g == gapRemoved:
		return []finding.Remedy{finding.GiveAdvice("check or erase that machine, and dismiss it as gnt-cluster remaining shows")}
	}

	if advice == "" {
		return nil
	}
	return []finding.Remedy{adviseOnNode(p.node, advice)}
}
