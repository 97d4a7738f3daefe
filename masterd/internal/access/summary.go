package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/lists"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// DescribeSearch says what the list of remaining access rests on: what the nodes have done about the
// SSH keys that these people have lost last, what they have not checked, and the summary. Without people
// it returns the findings of [DescribeGaps].
func DescribeSearch(in Input, people []string) (list finding.List) {
	if len(people) == 0 {
		list, _ = DescribeGaps(in)
		return list
	}

	a := newAssessment(in)
	keys := a.selectLatestKeys(people)
	var r receipt
	for _, n := range in.State.SortedNodes() {
		if own := a.selectKeysOf(n.UUID, keys); len(own) > 0 {
			r.countNode(a.describeMember(n), own)
		}
	}

	if r.nodes > 0 {
		list = append(list, makeNotice(remaining.CodeReceipt, nil, r.String()))
	}
	if len(keys) > 0 {
		list = append(list, a.describeNotes()...)
	}
	return append(list, a.summarizePeople(people, a.findGaps(keys, true))...)
}

// DescribeGaps returns what was not checked, for all revoked keys. Each gap has a finding with
// remaining.CodeNotChecked for the summary, and one with remaining.CodeNotSearched that has its reasons and
// remedies. areLasting reports whether lasting properties of the site explain all gaps.
func DescribeGaps(in Input) (list finding.List, areLasting bool) {
	a := newAssessment(in)
	all := gaps{}
	if in.HasRevokedSSHKeys() {
		all = a.findGaps(a.keys, false)
	}
	a.noteRootKeyGaps(all)
	a.noteUnsearchedMachines(all, "")

	return append(all.listExplanations(), all.listFindings()...), all.areLasting()
}

// describeNotes returns the nodes' reasons for what they have not checked.
func (a *assessment) describeNotes() finding.List {
	var notes []finding.Subject
	for _, n := range a.State.SortedNodes() {
		r := a.Nodes[n.UUID].Report
		hasSearched := r != nil && r.Search != nil
		if !hasSearched {
			continue
		}
		for _, note := range r.Search.Notes {
			notes = append(notes, finding.AboutNode(n.Name, quote(note))...)
		}
		for _, c := range r.Logins.Unchecked {
			notes = append(notes, finding.AboutNode(n.Name, c.Reason)...)
		}
	}
	if len(notes) == 0 {
		return nil
	}
	return finding.List{
		makeNotice(remaining.CodeNotSearched, notes, "the search for revoked keys has left something out"),
	}
}

// summarizePeople returns what was not checked, a summary for the people who are removed, and one for
// those who keep some access.
func (a *assessment) summarizePeople(people []string, unchecked gaps) finding.List {
	var removed, kept []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(people))) {
		if a.isRemoved(remaining.Holder{Kind: remaining.Person, Name: name}) {
			removed = append(removed, name)
		} else {
			kept = append(kept, name)
		}
	}

	entries := ListRemaining(a.Input)
	unchecked.noteEntries(entries)
	notChecked := unchecked.listFindings()

	summarize := func(prefix string, names []string) finding.List {
		if len(names) == 0 {
			return nil
		}
		found := describePlaces(entries.SelectPeople(), func(e remaining.Entry) bool {
			return slices.Contains(names, e.Holder.Name)
		})
		whose := prefix + safetext.JoinItems(names, maxNames, ", ")
		return finding.List{describeSummary(whose, finding.About(finding.KindPerson, names...), found, notChecked)}
	}

	return slices.Concat(
		notChecked,
		summarize("", removed),
		summarize("the revoked keys of ", kept),
		a.describeComments(removed),
	)
}

// describeComments names the lines of root whose comment is NAME or NAME@HOST for one of these people,
// and whose key the cluster does not know. A comment proves nothing, so they are no entries.
func (a *assessment) describeComments(people []string) finding.List {
	f := finding.Finding{
		Code:     remaining.CodeKeyComment,
		Severity: finding.Warning,
		Advisory: true,
		Text:     "a key that Rolekey never had opens root's account, and its comment names a removed person",
		Remedies: []finding.Remedy{
			finding.RunInCluster("gnt-cluster admin found").WithCondition("to list the lines"),
			finding.GiveAdvice("delete them on the nodes").WithCondition("if it is that person's key"),
		},
	}

	byName := map[string]string{}
	for _, name := range people {
		byName[strings.ToLower(name)] = name
	}

	for _, n := range a.State.SortedNodes() {
		for _, line := range cmp.Or(a.Nodes[n.UUID].Report, &Report{}).RootKeys.Keys {
			word, _, _ := strings.Cut(strings.ToLower(line.Comment), " ")
			user, _, _ := strings.Cut(word, "@")
			person := cmp.Or(byName[word], byName[user])
			mayAdmitPerson := person != "" && !line.Refuses
			if !mayAdmitPerson {
				continue
			}

			key := line.Key.Fingerprint()
			isUnknownKey := a.findKeyOn(n.UUID, key) == nil && !a.State.GivesKey(n.UUID, key)
			if isUnknownKey {
				place := fmt.Sprintf("%s (%.64s) is in line %d of %s", key, line.Comment, line.Line, line.File)
				f.Subjects = append(f.Subjects, finding.AboutNode(n.Name, quote(place))...)
				f.People = lists.AppendNew(f.People, person)
			}
		}
	}

	if len(f.Subjects) == 0 {
		return nil
	}
	return finding.List{f}
}

// selectLatestKeys returns the SSH keys of each person's last revocation. An empty list means all people.
func (a *assessment) selectLatestKeys(people []string) []*state.RevokedKey {
	var keys []*state.RevokedKey
	latest := map[remaining.Holder]cluster.Version{}
	for _, k := range a.keys {
		isPerson := k.Holder.Kind == remaining.Person
		isSelected := isPerson && (len(people) == 0 || slices.Contains(people, k.Holder.Name))
		if isSelected {
			keys = append(keys, k)
			if k.Version.Newer(latest[k.Holder]) {
				latest[k.Holder] = k.Version
			}
		}
	}
	return slices.DeleteFunc(keys, func(k *state.RevokedKey) bool { return k.Version != latest[k.Holder] })
}

// describeSummary returns the line that says what was found of somebody's access, and what was not checked.
func describeSummary(whose string, about []finding.Subject, found []string, notChecked finding.List) finding.Finding {
	text := "Remaining access of " + whose + ": " + remaining.FormatSummary(found, notChecked)
	f := makeNotice(remaining.CodeSummary, about, text)
	for _, g := range notChecked {
		f.People = append(f.People, g.People...)
	}
	return f
}

// makeNotice returns a finding that informs, and changes no exit status.
func makeNotice(code finding.Code, about []finding.Subject, text string) finding.Finding {
	return finding.Finding{Code: code, Severity: finding.OK, Advisory: true, Subjects: about, Text: text}
}

// describePlaces returns the part of a summary that says where a holder has entries, if there are any.
func describePlaces(list remaining.List, isHeld func(remaining.Entry) bool) []string {
	var nodes []cluster.Name
	var places []string
	for _, e := range list {
		switch {
		case !isHeld(e):
		case e.Node != "":
			nodes = append(nodes, e.Node)
		case len(e.Nodes) > 0:
			nodes = append(nodes, e.Nodes...)
		case e.Credential == remaining.Certificate:
			places = lists.AppendNew(places, "with revoked certificates")
		default:
			places = lists.AppendNew(places, "in the whole cluster")
		}
	}

	slices.Sort(nodes)
	if len(nodes) > 0 {
		places = slices.Insert(places, 0, "on "+safetext.JoinItems(slices.Compact(nodes), maxDetails, ", "))
	}
	if len(places) == 0 {
		return nil
	}
	return []string{"possible " + strings.Join(places, " and ")}
}
