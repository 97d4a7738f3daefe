package judge

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

func makeTime(second int) time.Time { return time.Date(2027, 1, 1, 0, 0, second, 0, time.UTC) }

func makePeriod(since, until int) Period { return Period{makeTime(since), makeTime(until)} }

// makeRecord returns a ledger and a correct answer. Ann logs in to n1 at the seconds 10, 20, 30 and 40. Event 0 is
// the first login, event 1 counts the others, and event 2 is a change at second 50.
func makeRecord() (*Ledger, *Search) {
	l := &Ledger{OwnKeys: []string{"K"}}
	for _, at := range []int{10, 20, 30, 40} {
		l.Logins = append(l.Logins, Login{makePeriod(at-1, at+1), "n1", fmt.Sprint("192.0.2.1:", at), "K", "ann"})
	}
	l.Changes = []Change{{Period: makePeriod(49, 51), Act: "change", Target: "n2", Mark: `"web"`, Master: "n1", Witnesses: []string{"n1", "n2"}}}

	counted := map[string]string{"key": "K", "first": makeTime(20).Format(time.RFC3339), "from": "192.0.2.9,192.0.2.1"}
	return l, &Search{Events: []AuditEvent{
		{Time: makeTime(10), Node: "n1", Act: "ssh_login", Remote: "192.0.2.1:10", Person: "ann", After: map[string]string{"key": "K"}},
		{Time: makeTime(40), Node: "n1", Act: "ssh_login", Remote: "192.0.2.1:40", Person: "ann", After: counted, Count: 2},
		{Time: makeTime(50), Node: "n1", Act: "change", Target: "n2", After: map[string]string{"tags_added": `["web"]`}, Epoch: 1, Index: 7},
	}}
}

// recordEdit changes a ledger or its answer.
type recordEdit func(*Ledger, *Search)

func dropEvent(i int) recordEdit {
	return func(_ *Ledger, s *Search) { s.Events = slices.Delete(s.Events, i, i+1) }
}

func editEvent(i int, edit func(*AuditEvent)) recordEdit {
	return func(_ *Ledger, s *Search) { edit(&s.Events[i]) }
}

func copyEvent(i int, edit func(*AuditEvent)) recordEdit {
	return func(_ *Ledger, s *Search) {
		s.Events = append(s.Events, s.Events[i])
		edit(&s.Events[len(s.Events)-1])
	}
}

func addFinding(isAdvisory bool, subjects ...AuditSubject) recordEdit {
	return func(_ *Ledger, s *Search) {
		s.Findings = append(s.Findings, AuditFinding{Advisory: isAdvisory, Subjects: subjects})
	}
}

func addGap(kind, name string, p Period) recordEdit {
	return addFinding(true, AuditSubject{Period: p, Kind: kind, Name: name})
}

func disturb(node string, p Period, loses bool) recordEdit {
	return func(l *Ledger, _ *Search) {
		l.Disturbances = append(l.Disturbances, Disturbance{Period: p, Node: node, LosesLogins: loses, LosesChanges: loses})
	}
}

func wantRules(t *testing.T, name, want string, edits ...recordEdit) {
	t.Helper()
	l, s := makeRecord()
	for _, edit := range edits {
		edit(l, s)
	}

	faults := CheckSearch(l, s)
	if (want == "") != (len(faults) == 0) || slices.ContainsFunc(faults, func(f Fault) bool { return f.Rule != want }) {
		t.Errorf("%s: got the faults %v, want the rule %q", name, faults, want)
	}
}

func TestAuditLogins(t *testing.T) {
	early, always := makePeriod(5, 15), Period{}
	shareKey := func(l *Ledger, _ *Search) { l.OwnKeys = nil }
	otherLogin := copyEvent(0, func(e *AuditEvent) { e.Remote = "192.0.2.1:11" })

	wantRules(t, "complete", "")
	wantRules(t, "line is missing", RuleRecorded, dropEvent(0))
	wantRules(t, "count is too low", RuleRecorded, editEvent(1, func(e *AuditEvent) { e.Count = 1 }))
	wantRules(t, "count is too high", RuleOnce, editEvent(1, func(e *AuditEvent) { e.Count = 3 }))
	wantRules(t, "line is doubled", RuleOnce, copyEvent(0, func(*AuditEvent) {}))
	wantRules(t, "doubled with another process", RuleOnce, copyEvent(0, func(e *AuditEvent) { e.Target = "pid 2" }))
	wantRules(t, "doubled with a candidate's key", RuleOnce, shareKey, copyEvent(0, func(*AuditEvent) {}))
	wantRules(t, "login has a line and is counted", RuleOnce, copyEvent(0, func(e *AuditEvent) { e.Remote, e.Time = "192.0.2.1:20", makeTime(20) }))
	wantRules(t, "invented login", RuleTrue, otherLogin)
	wantRules(t, "login of verify", "", shareKey, otherLogin)
	wantRules(t, "wrong person", RuleTrue, editEvent(0, func(e *AuditEvent) { e.Person = "bob" }))
	wantRules(t, "search for another person", "", dropEvent(1), dropEvent(0), func(_ *Ledger, s *Search) { s.Person = "bob" })

	raiseCount := editEvent(1, func(e *AuditEvent) { e.Count = 3 })
	wantRules(t, "count begins after the login", RuleRecorded, shareKey, raiseCount, dropEvent(0))
	wantRules(t, "count without a start", "", raiseCount, editEvent(1, func(e *AuditEvent) { delete(e.After, "first") }), dropEvent(0))
	wantRules(t, "count lacks the address", RuleRecorded, shareKey, editEvent(1, func(e *AuditEvent) { e.After["from"] = "192.0.2.11" }))

	wantRules(t, "covered", "", dropEvent(0), disturb("n1", early, true), addGap(kindNode, "n1", early))
	wantRules(t, "covered by an open period", "", dropEvent(0), disturb("n1", early, true), addGap(kindNode, "n1", always))
	wantRules(t, "covered within a count", "", editEvent(1, func(e *AuditEvent) { e.Count = 1 }),
		disturb("n1", makePeriod(15, 25), true), addGap(kindNode, "n1", makePeriod(15, 25)))
	wantRules(t, "lost silently", RuleRecorded, dropEvent(0), disturb("n1", early, true))
	wantRules(t, "gap begins too late", RuleRecorded, dropEvent(0), disturb("n1", early, true), addGap(kindNode, "n1", makePeriod(12, 15)))
	wantRules(t, "gap ends too early", RuleRecorded, dropEvent(0), disturb("n1", early, true), addGap(kindNode, "n1", makePeriod(5, 8)))
	wantRules(t, "gap on another node", RuleRecorded, dropEvent(0), disturb("n2", early, true), addGap(kindNode, "n2", early))
	wantRules(t, "covered, but the journal had it", RuleSurvives, dropEvent(0), disturb("n1", early, false), addGap(kindNode, "n1", early))
}

func TestAuditChanges(t *testing.T) {
	late := makePeriod(45, 55)
	recur := func(l *Ledger, _ *Search) { l.Changes[0].Recurs = true }
	later := func(e *AuditEvent) { e.Time, e.Index = makeTime(59), 8 }
	loseOne, loseOther := disturb("n1", late, true), disturb("n2", late, true)

	wantRules(t, "missing", RuleRecorded, dropEvent(2))
	wantRules(t, "cut", RuleRecorded, editEvent(2, func(e *AuditEvent) { e.After["tags_added"] = `["we` }))
	wantRules(t, "tag was there before", RuleRecorded, editEvent(2, func(e *AuditEvent) { e.Before = e.After }))
	wantRules(t, "wrong time", RuleRecorded, editEvent(2, later))
	wantRules(t, "copy of another node", RuleOnce, copyEvent(2, func(e *AuditEvent) { e.Node = "n2" }))
	wantRules(t, "written again", RuleOnce, copyEvent(2, later))
	wantRules(t, "made again", "", recur, copyEvent(2, later))
	wantRules(t, "copy of an unlisted event", RuleOnce, func(l *Ledger, _ *Search) { l.Changes = nil }, copyEvent(2, func(*AuditEvent) {}))

	wantRules(t, "all copies are lost", "", dropEvent(2), loseOne, loseOther, addGap(kindChanges, "", late))
	wantRules(t, "a copy is left", RuleSurvives, dropEvent(2), loseOne, addGap(kindChanges, "", late))
	wantRules(t, "only the node is named", RuleRecorded, dropEvent(2), loseOne, loseOther, addGap(kindNode, "n1", late))
	wantRules(t, "a release names the master", "", dropEvent(2), loseOne, loseOther, addGap(kindNode, "n1", Period{}),
		func(_ *Ledger, s *Search) { s.HasNoPeriods = true })
}

func TestAuditFalseAlarms(t *testing.T) {
	early := makePeriod(5, 15)
	pending := addFinding(false, AuditSubject{Kind: kindNode, Name: "n1"})
	amidFault := func(_ *Ledger, s *Search) { s.IsAmidFault = true }

	wantRules(t, "no fault", RuleNoAlarm, addGap(kindNode, "n1", early))
	wantRules(t, "no subject", RuleNoAlarm, disturb("n1", early, true), addFinding(true))
	wantRules(t, "fault on another node", RuleNoAlarm, disturb("n2", early, true), addGap(kindNode, "n1", early))
	wantRules(t, "fault at another time", RuleNoAlarm, disturb("n1", makePeriod(20, 25), true), addGap(kindNode, "n1", early))
	wantRules(t, "no change could be lost", RuleNoAlarm, disturb("n1", early, false), addGap(kindChanges, "", early))
	wantRules(t, "provisional after the fault", RuleNoAlarm, disturb("n1", early, false), pending)
	wantRules(t, "provisional during the fault", "", dropEvent(0), disturb("n1", early, false), pending, amidFault)
}

func TestAuditAnswerIsDecoded(t *testing.T) {
	const answer = `{"events": [], "findings": [{"code": "audit-gap", "advisory": true,
		"subjects": [{"kind": "node", "name": "n1", "since": "2027-01-01T00:00:05Z"}]}]}`

	var s Search
	if err := json.Unmarshal([]byte(answer), &s); err != nil {
		t.Fatal(err)
	}

	want := AuditSubject{Period: Period{Since: makeTime(5)}, Kind: kindNode, Name: "n1"}
	if f := s.Findings[0]; !f.Advisory || f.Subjects[0] != want {
		t.Errorf("got %v, want an advisory finding about %+v", f, want)
	}
}
