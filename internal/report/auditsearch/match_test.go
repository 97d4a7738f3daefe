package auditsearch

import (
	"strings"
	"testing"

	"rolekey/internal/report/audit"
)

func TestLinesOfAPerson(t *testing.T) {
	change := func(op, target string) audit.Line {
		return audit.Line{Act: audit.ChangeCommitted, Op: op, Target: target}
	}
	for isHers, lines := range map[bool][]audit.Line{
		true: {
			{Act: audit.SSHLogin, Person: "alice"},
			{Act: audit.Failover, Actor: "user alice (RAPI)"},
			{Act: audit.Failover, Actor: "administrator alice (RAPI)"},
			{Act: audit.PersonListed, Target: "alice"},
			{Act: audit.Deny, Person: "bob", Target: "alice"},
			{Act: audit.AccessClosed, Target: "alice"},
			{Act: audit.SessionsEnded, Before: audit.Values{"possible_person": "alice"}},
			{Act: audit.AccessSuspended, Target: "person alice"},
			{Act: audit.AccessReturned, Target: "rapi-user alice"},
			{Act: audit.JobEnded, Op: "CLUSTER_VERIFY,CLUSTER_ADMIN(alice)"},
			{Act: audit.RAPICalled, Target: "/2/administrators/alice"},
			{Act: audit.RAPICalled, Target: "/2/administrators/alice/access"},
			{Act: audit.RAPICalled, Target: "/2/users/alice"},
			change("admin", "alice"), change("rapi-admin", "alice"), change("rapi-user", "alice"),
			change("person-issue", "alice"), change("returned-confirm", "person alice"),
			{Act: audit.ChangeCommitted, Op: "grants", Before: audit.Values{"db": `{"to":["admin:alice"]}`}},
			{Act: audit.ChangeCommitted, Op: "grants", After: audit.Values{"db": `{"to":["admin:alice"]}`}},
			{Act: audit.ChangeCommitted, Op: "remaining-dismiss", Before: audit.Values{"1": "ssh-key of person alice may still work"}},
		},
		false: {
			{Act: audit.SSHLogin, Actor: "node alice"},
			{Act: audit.NodeAccess, Target: "alice"},
			{Act: audit.UnmanagedKey, After: audit.Values{"comment": "alice"}},
			{Act: audit.AccessReturned, Target: "node alice"},
			{Act: audit.JobEnded, Op: "NODE_REMOVE(alice)"},
			{Act: audit.RAPICalled, Target: "/2/nodes/alice"},
			change("node-change", "alice"),
		},
	} {
		for _, l := range lines {
			l.Time = at(0)
			log := newLog(t, map[string]string{"": format(l)})
			for _, person := range []string{"alice", "al", "lice", "alice2", "Alice"} {
				q := during(0, 1)
				q.Person = person
				r, err := Search(t.Context(), []Log{log}, q)
				must(t, err)
				if got, want := len(r.Events) == 1, isHers && person == "alice"; got != want {
					t.Errorf("%s matches %s: got %v, want %v", person, format(l), got, want)
				}
			}
		}
	}
}

func TestSideEffectsOfARequest(t *testing.T) {
	var text strings.Builder
	for _, l := range []audit.Line{
		{Act: audit.JobSubmitted, Op: teamJob, Target: "submitted", RequestID: "r1"},
		{Act: audit.JobSubmitted, Op: teamJob, Target: "other-request", RequestID: "r2"},
		{Act: audit.ChangeCommitted, Op: "admin", Target: "alice", RequestID: "r1"},
		{Act: audit.ChangeCommitted, Op: "admin", Target: "bob", RequestID: "r1"},
		{Act: audit.MapAccepted, Target: "map", RequestID: "r1"},
		{Act: audit.KeyLineDisabled, Target: "disabled", RequestID: "r1"},
		{Act: audit.KeyLineDisabled, Target: "no-request"},
		{Act: audit.ProcessesEnded, Target: "of-bob", Person: "bob", RequestID: "r1"},
		{Act: audit.JobEnded, Op: teamJob, Target: "ended", RequestID: "r1"},
	} {
		l.Time = at(0)
		text.WriteString(format(l))
	}
	log := newLog(t, map[string]string{"": text.String()})

	q := during(0, 1)
	q.Person = "alice"
	checkSearch(t, log, q, "submitted alice disabled ended")
	q.Acts = []audit.Act{audit.KeyLineDisabled}
	checkSearch(t, log, q, "disabled")

	r, err := Search(t.Context(), []Log{log}, q)
	must(t, err)
	m := NewMerger(q)
	m.Add("node1", r)
	if events, _ := m.Finish(); listTargets(t, events) != "disabled" {
		t.Errorf("the merger kept %q, want the side effect", listTargets(t, events))
	}
}
