package access

import (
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
// SSH keys that these people have lost last, and what they have not asked or searched. Without people
// it returns only the latter, for all revoked keys.
func DescribeSearch(in Input, people []string) (list finding.List) {
	a := newAssessment(in)
	keys := a.selectLatestKeys(people)
	if len(keys) == 0 && (len(people) > 0 || !in.HasRevokedSSHKeys()) {
		return nil
	}
	var r receipt
	var notes []finding.Subject
	for _, n := range in.State.SortedNodes() {
		m := a.describeMember(n)
		if own := a.selectKeysOf(n.UUID, keys); len(own) > 0 && len(people) > 0 {
			r.countNode(m, own)
		}
		if report := m.heard.Report; report != nil && report.Search != nil {
			for _, note := range report.Search.Notes {
				notes = append(notes, finding.AboutNode(n.Name, quote(note))...)
			}
		}
	}
	if r.nodes > 0 {
		list = append(list, finding.Finding{Code: remaining.CodeReceipt, Severity: finding.OK, Advisory: true, Text: r.String()})
	}
	if len(notes) > 0 {
		list = append(list, finding.Finding{Code: remaining.CodeNotSearched, Severity: finding.OK, Advisory: true, Subjects: notes, Text: "the search for revoked keys has left something out"})
	}
	return list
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
