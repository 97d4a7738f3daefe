package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// DescribeSearch says what the list of remaining access rests on: what the nodes have done about the
// SSH keys that these people have lost last, what they have not checked, and the summary. Without people
// it returns only what was not checked, for all revoked keys.
func DescribeSearch(in Input, people []string) (list finding.List) {
	a := newAssessment(in)
	if len(people) == 0 {
		if !in.HasRevokedSSHKeys() {
			return nil
		}
		return append(a.describeNotes(), a.findGaps(a.keys, false).listFindings()...)
	}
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

// describeNotes returns the nodes' reasons for what they have not checked.
func (a *assessment) describeNotes() finding.List {
	var notes []finding.Subject
	for _, n := range a.State.SortedNodes() {
		r := a.Nodes[n.UUID].Report
		if r == nil || r.Search == nil {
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
	return finding.List{makeNotice(remaining.CodeNotSearched, notes, "the search for revoked keys has left something out")}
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
		found := describePlaces(entries.SelectPeople(), func(e remaining.Entry) bool { return slices.Contains(names, e.Holder.Name) })
		return finding.List{describeSummary(prefix+joinSome(names, maxNames, ", "), finding.About(finding.KindPerson, names...), found, notChecked)}
	}
	return slices.Concat(notChecked, summarize("", removed), summarize("the revoked keys of ", kept), a.describeComments(removed))
}

// describeComments names the lines of root whose comment is NAME or NAME@HOST for one of these people,
// and whose key the cluster does not know. A comment proves nothing, so they are no entries.
func (a *assessment) describeComments(people []string) finding.List {
	f := finding.Finding{
		Code: remaining.CodeKeyComment, Severity: finding.Warning, Advisory: true,
		Text: "a key that Rolekey never had opens root's account, and its comment names a removed person",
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
			if person == "" || line.Refuses {
				continue
			}
			if key := line.Key.Fingerprint(); a.findKeyOn(n.UUID, key) == nil && !a.State.GivesKey(n.UUID, key) {
				place := fmt.Sprintf("%s (%.64s) is in line %d of %s", key, line.Comment, line.Line, line.File)
				f.Subjects, f.People = append(f.Subjects, finding.AboutNode(n.Name, quote(place))...), appendNew(f.People, person)
			}
		}
	}
	if len(f.Subjects) == 0 {
		return nil
	}
	return finding.List{f}
}

// selectLatestKeys returns the SSH keys of each person's last revocation. No names stand for all.
func (a *assessment) selectLatestKeys(people []string) []*state.RevokedKey {
	var keys []*state.RevokedKey
	latest := map[remaining.Holder]cluster.Version{}
	for _, k := range a.keys {
		if k.Holder.Kind == remaining.Person && (len(people) == 0 || slices.Contains(people, k.Holder.Name)) {
			if keys = append(keys, k); k.Version.Newer(latest[k.Holder]) {
				latest[k.Holder] = k.Version
			}
		}
	}
	return slices.DeleteFunc(keys, func(k *state.RevokedKey) bool { return k.Version != latest[k.Holder] })
}

// receipt counts nodes, except for ended.
type receipt struct{ nodes, removed, refusing, accepting, ended int }

// maxEnded limits what one node can add to that number for one key.
const maxEnded = 10000

func (r *receipt) countNode(m *member, keys []*state.RevokedKey) {
	r.nodes++
	if slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return !m.hasEnforced(k) }) {
		return
	}
	r.removed++
	report := m.heard.Report
	if report == nil || report.Search == nil || slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return !m.reported.Covers(k) }) {
		return
	}
	refuses, accepts := true, false
	for _, k := range keys {
		var answer rpc.KeyOffer
		if i := slices.IndexFunc(report.Search.Offers, func(o rpc.KeyOffer) bool { return o.Key == k.Fingerprint }); i >= 0 {
			answer = report.Search.Offers[i]
		}
		refuses, accepts = refuses && answer.Refused, accepts || answer.AcceptedBy != ""
		r.ended += min(max(report.Logins.Ended[k.Fingerprint], 0), maxEnded)
	}
	if accepts {
		r.accepting++
	} else if refuses {
		r.refusing++
	}
}

// String returns a text such as "5 of 5 nodes: key removed, sshd refuses it, 2 sessions ended".
func (r receipt) String() string {
	parts := []string{fmt.Sprintf("%d of %d nodes: key removed", r.removed, r.nodes)}
	addPart := func(count int, text string) {
		if count > 0 && count == r.removed {
			parts = append(parts, text)
		} else if count > 0 {
			parts = append(parts, fmt.Sprintf("%s on %d", text, count))
		}
	}
	addPart(r.refusing, "sshd refuses it")
	addPart(r.accepting, "sshd accepts it")
	addPart(r.removed-r.refusing-r.accepting, "sshd not asked")
	return strings.Join(parts, ", ") + formatEnded(r.ended)
}

// formatEnded returns the last part of a receipt.
func formatEnded(sessions int) string {
	switch sessions {
	case 0:
		return ""
	case 1:
		return ", 1 session ended"
	}
	return fmt.Sprintf(", %d sessions ended", sessions)
}
