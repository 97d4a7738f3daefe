package access

import (
	"cmp"
	"slices"

	"rolekey/internal/lists"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
)

// adviceForGap holds, for each kind of failed check, what the administrator can do on the node to make
// the check work. For failures that are due to the site's permanent setup, see adviceForProperty.
var adviceForGap = map[gap]string{
	gapNoReport:    "if this lasts, make sure that the machine and noded run, and correct what noded check reports",
	gapDirectory:   "make /etc/nsswitch.conf readable",
	gapHome:        "make that file or folder readable for root, or remove the cause that is named",
	gapConnection:  "end that connection, and set ExposeAuthInfo yes for all accounts in sshd_config",
	gapSSHD:        "restart that sshd if it hangs, or change sshd_config so that root can offer a key from 127.254.0.0/16",
	gapNotSearched: "if this lasts, correct what noded check reports",
	gapProcesses:   "if a file in /proc is named, end that process or let noded read it",
	gapLogins:      "if this lasts, make sure that journalctl works; the log of noded has its error",
	gapRootKeys: "if a file is named, take its key out of all nodes' key files, and move the file away; " +
		"otherwise start noded",
}

// adviceForProperty holds the advice for checks that fail because of the site's permanent setup, in the
// cases where that setup can be changed.
var adviceForProperty = map[fault.SiteProperty]string{
	fault.SiteRefusesProbe: "add root@127.254.0.0/16 and root@::1 to AllowUsers in sshd_config, " +
		"or these addresses to the Match block that admits root, and reload sshd",
	fault.SiteCertAuthority: "revoke certificates at that authority, or delete the line if nobody needs it",
	pastBlindness:           "look for logins of that time in other logs of the machine; Rolekey reports this for seven days",
}

// listFindings returns one "not checked" finding for each kind of check that produced no result. The
// one-line summary of remaining access is built from these findings.
func (all gaps) listFindings() (list finding.List) {
	for _, g := range gapOrder {
		if places, ok := all[g]; ok {
			list = append(list, g.describePlaces(orderPlaces(places)))
		}
	}
	return list
}

// orderPlaces removes duplicates from places and sorts the rest for display. Duplicates arise because
// the searches for different kinds of keys can record the same place. Places that are unchecked for a
// permanent reason come last, because the output shows only the first few.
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

// describePlaces returns the "not checked" finding for g, with one subject for each place. Account
// names are treated as names of people, and so are listed in the finding's People field.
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

// listExplanations returns one finding for each kind of check that produced no result. The finding
// explains why the check failed, and how to make the check work.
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

// listRemedies returns advice on how to make the failed check g work at place p. The advice contains no
// text from a node, so it may be shown to any user.
func (g gap) listRemedies(p gapPlace) []finding.Remedy {
	advice := adviceForGap[g]
	switch {
	case p.lasting != "":
		advice = adviceForProperty[p.lasting]
	case g == gapTooOld:
		return []finding.Remedy{health.AdviseUpgrade(string(p.node))}
	case g == gapOtherCheck:
		return []finding.Remedy{finding.GiveAdvice("upgrade rolekey on the master")}
	case g == gapUndated:
		command := "gnt-cluster audit --event ssh_login --since 30d --node " + string(p.node)
		return []finding.Remedy{finding.RunInCluster(command).WithCondition("to see the logins by the node's own clock")}
	case g == gapRemoved:
		return []finding.Remedy{finding.GiveAdvice("check or erase that machine, and dismiss it as gnt-cluster remaining shows")}
	}

	if advice == "" {
		return nil
	}
	return []finding.Remedy{adviseOnNode(p.node, advice)}
}
