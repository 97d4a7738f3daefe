package auditsearch

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
)

func TestMergerKeepsTheNewestInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := during(0, 10)
		q.Limit = rapid.IntRange(1, 9).Draw(t, "limit")

		var want []string
		results := map[cluster.Name]Result{}
		nodes := []cluster.Name{"a", "b", "c"}
		for _, node := range nodes {
			var r Result
			for i, day := range slices.Sorted(slices.Values(rapid.SliceOfN(rapid.IntRange(0, 9), 0, q.Limit).Draw(t, "days"))) {
				target := fmt.Sprintf("%d%s%d", day, node, i)
				r.Events = append(r.Events, json.RawMessage(login(float64(day), target)))
				want = append(want, target)
			}
			results[node] = r
		}
		slices.Sort(want)

		m := NewMerger(q, Scope{})
		for _, node := range rapid.Permutation(nodes).Draw(t, "order") {
			m.Add(node, results[node])
			for _, text := range results[node].Events {
				clear(text) // the caller may reuse its buffer
			}
		}

		events, findings := m.Finish()
		if got, want := listTargets(t, events), strings.Join(want[max(0, len(want)-q.Limit):], " "); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		if isNamed := len(findings.SelectCode(finding.AuditLimit)) == 1; isNamed != (len(want) > q.Limit) {
			t.Fatalf("%d events and the limit %d give the findings %v", len(want), q.Limit, findings)
		}
	})
}

func TestMergerDistrustsANode(t *testing.T) {
	q := during(0, 1)
	q.Acts = []audit.Act{audit.SSHLogin}
	r := Result{Cut: true, Gaps: slices.Repeat([]Gap{
		{Kind: LinesLost, Daemon: noded, Count: math.MaxInt64},
		{Kind: LinesLost, Daemon: masterd, Count: -1},
		{Kind: "\x1b[2J", Daemon: noded},
		{Kind: StartsLate, Daemon: "\x1b[2J"},
	}, 1000)}
	for _, text := range []string{
		`{"time":"2027-01-01T02:00:00+01:00","node":"x","Node":"y","daemon":"noded","act":"ssh_login","outcome":"ok","extra":1}`,
		login(2, "outside the period"),
		format(audit.Line{Time: at(0), Act: audit.Deny}),
		`{"time":"2027-01-01T00:00:00Z","daemon":"sshd","act":"ssh_login"}`,
		`{"time":"2027-01-01T00:00:00Z","daemon":"noded","act":"ssh_login","op":"` + strings.Repeat("<", 4000) + `"}`,
		login(0, strings.Repeat("x", audit.MaxLine)),
		`"text"`,
	} {
		r.Events = append(r.Events, json.RawMessage(text))
	}

	m := NewMerger(q, Scope{})
	m.Add("node2", r)
	events, findings := m.Finish()

	const wantEvent = `{"time":"2027-01-01T01:00:00Z","node":"node2","daemon":"noded","act":"ssh_login","outcome":"ok"}`
	if len(events) != 1 || string(events[0]) != wantEvent {
		t.Errorf("got %s, want %s", events, wantEvent)
	}

	var got []string
	for _, f := range findings {
		got = append(got, fmt.Sprint(f.Code, " ", f.Advisory, " ", f.ListDetails()))
	}
	want := []string{
		"audit-unreadable false [noded]", "audit-limit true []",
		"audit-gap true [4503599627370496 of noded]", "audit-gap true [4 of noded]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCopiesOfAChangeAreShownOnce(t *testing.T) {
	change := func(target string) json.RawMessage {
		return json.RawMessage(format(audit.Line{Time: at(0), Act: audit.ChangeCommitted, Target: target, Epoch: 1, Index: 7}))
	}
	results := map[cluster.Name]Result{
		"a":      {Events: []json.RawMessage{change("z"), change("y")}},
		"b":      {Events: []json.RawMessage{change("z"), change("forged")}},
		"master": {Events: []json.RawMessage{change("z")}},
	}

	rapid.Check(t, func(t *rapid.T) {
		m := NewMerger(during(0, 1), Scope{Master: "master"})
		for _, node := range rapid.Permutation([]cluster.Name{"a", "b", "master"}).Draw(t, "order") {
			m.Add(node, results[node])
		}

		var got []string
		events, _ := m.Finish()
		for _, text := range events {
			l, _ := decodeLine(text)
			got = append(got, l.Node+" "+l.Target)
		}
		if want := []string{"master z", "a y", "b forged"}; !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestLimitDropsRefusalsFirst(t *testing.T) {
	refused := func(days float64, target string) string {
		return format(audit.Line{Time: at(days), Act: audit.RPCRefused, Outcome: audit.Refused, Target: target})
	}
	log := newLog(t, map[string]string{".1": login(0, "a") + refused(1, "r1"), "": login(2, "b") + refused(3, "r2") + refused(4, "r3")})

	for limit, want := range map[int]string{1: "b: older events", 2: "a b: older refused", 3: "a b r3: older refused"} {
		q := during(0, 9)
		q.Limit = limit
		events, findings := searchAll(t, q, Scope{}, map[cluster.Name][]Log{"node1": {log}})
		if got := listTargets(t, events) + ": " + findings[0].Text; len(findings) != 1 || !strings.HasPrefix(got, want) {
			t.Errorf("limit %d: got %q and %d findings, want %q", limit, got, len(findings), want)
		}
	}
}

func FuzzMerger(f *testing.F) {
	f.Add([]byte(login(0, "a")))
	f.Add([]byte(`{"time":"2027-01-01T00:00:00Z","daemon":"noded","act":"a","after":{"\ud800":null}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		peekLine(text)

		m := NewMerger(during(0, 1), Scope{})
		m.Add("node2", Result{Events: []json.RawMessage{text}})
		events, _ := m.Finish()
		for _, e := range events {
			var fields map[string]any
			if err := json.Unmarshal(e, &fields); err != nil || fields["node"] != "node2" {
				t.Errorf("got %s (%v), want an event of node2", e, err)
			}
		}
	})
}
