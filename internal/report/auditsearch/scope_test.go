package auditsearch

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

func TestAnswerNamesWhatItLacksAndNothingElse(t *testing.T) {
	joined := line(2, audit.DaemonStarted) + listed(3) + line(3, audit.ClusterJoin)
	member := func(added float64, isReadded bool) map[cluster.Name]Member {
		return map[cluster.Name]Member{"node1": {Added: at(added), IsReadded: isReadded}}
	}
	only := func(act audit.Act) Query {
		q := during(0, 9)
		q.Acts = []audit.Act{act}
		return q
	}
	person := func(name string) Query {
		q := during(0, 9)
		q.Person = name
		return q
	}
	cutGrant := format(audit.Line{Time: at(4), Act: audit.ChangeCommitted, Op: "grants", Cut: true})
	cutNode := format(audit.Line{Time: at(4), Act: audit.ChangeCommitted, Op: "node-change", Cut: true})
	oldCount := format(audit.Line{Time: at(4), Act: audit.SSHLogin, Person: "bob", After: audit.Values{"key": "k"}, Count: 5})
	removed := []RemovedMachine{{"old", at(4)}}

	for name, test := range map[string]struct {
		noded, masterd string // the lines after the join
		scope          Scope
		query          Query
		want           string // for each finding, the start of its text and its periods
	}{
		"young node":          {scope: Scope{Members: member(3, false)}, query: during(0, 9)},
		"clock that is ahead": {scope: Scope{Members: member(1, false)}, query: during(0, 9)},
		"own logs":            {query: during(0, 9)},
		"first of two joins":  {scope: Scope{Members: member(3, true)}, query: during(0, 9)},
		"installed again":     {scope: Scope{Members: member(1, true)}, query: during(0, 9), want: "the machine was 1..3"},
		"its changes":         {scope: Scope{Members: member(1, true)}, query: only(audit.ChangeCommitted), want: "the machine was 1..3"},
		"before the node":     {scope: Scope{Members: member(1, true)}, query: during(0, 0.5)},
		"after the new join":  {scope: Scope{Members: member(1, true)}, query: during(4, 9)},

		"removed":            {scope: Scope{Removed: removed}, query: during(3, 9), want: "the logs of ..4"},
		"removed before":     {scope: Scope{Removed: removed}, query: during(5, 9)},
		"before the cluster": {scope: Scope{Created: at(1), Removed: removed}, query: during(0, 1)},
		"forgotten":          {scope: Scope{Forgotten: at(4)}, query: during(3, 9), want: "machines that were"},

		"unseen logins":  {noded: unseen(5, 4, 5), query: only(audit.SSHLogin), want: "noded could not 4..5"},
		"unseen changes": {noded: unseen(5, 4, 5), query: only(audit.ChangeCommitted)},
		"crash, changes": {masterd: line(5, audit.DaemonStarted), query: only(audit.ChangeCommitted), want: "lines may be 2..5"},
		"crash, logins":  {masterd: line(5, audit.DaemonStarted), query: only(audit.SSHLogin)},

		"cut grant":          {masterd: cutGrant, query: person("zoe"), want: "changes were not 4..4"},
		"cut node":           {masterd: cutNode, query: only(audit.ChangeCommitted), want: "changes were not 4..4"},
		"cut node, a person": {masterd: cutNode, query: person("zoe")},
		"old count":          {noded: oldCount, query: person("bob"), want: "an earlier release ..4"},
		"another's count":    {noded: oldCount, query: person("zoe")},
		"no key":             {noded: login(4, ""), query: person("zoe"), want: "logins without a 4..4"},

		"unknown person": {scope: Scope{People: []string{"alice"}}, query: person("root"), want: "no administrator or"},
		"idle person":    {scope: Scope{People: []string{"alice"}}, query: person("Alice")},
		"former person":  {noded: added(4, "bob"), scope: Scope{People: []string{}}, query: person("Bob")},
	} {
		logs := []Log{newLog(t, map[string]string{"": joined + test.noded}), newLog(t, map[string]string{"": line(2, audit.DaemonStarted) + test.masterd})}
		logs[1].Daemon = masterd
		_, findings := searchAll(t, test.query, test.scope, map[cluster.Name][]Log{"node1": logs})

		var got []string
		for _, f := range findings {
			got = append(got, strings.Fields(f.Text)[:3]...)
			for _, s := range f.Subjects {
				got = append(got, formatDays(s.Since, s.Until))
			}
		}
		if strings.Join(got, " ") != test.want || findings.LeavesOpen() {
			t.Errorf("%s: got %q (%v), want only advisory findings %q", name, got, findings, test.want)
		}
	}
}

func TestGapsThatALaterSearchCanCloseAreNotAdvisory(t *testing.T) {
	for _, kind := range []GapKind{Unwritable, JournalUnread, Unreadable} {
		m := NewMerger(during(0, 1), Scope{})
		m.Add("node1", Result{Gaps: []Gap{{Kind: kind, Daemon: noded}}})
		if _, findings := m.Finish(); !findings.LeavesOpen() {
			t.Errorf("%s: got %v, want a finding that is not advisory", kind, findings)
		}
	}
}
