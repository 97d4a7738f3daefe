package auditlog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

var testDay = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

// makeHolder returns a holder with comma-separated keys. Each period has the form "8h-9h30m"; either side may be empty.
func makeHolder(kind auditsearch.HolderKind, name, keys string, details audit.Values, periods ...string) auditsearch.Holder {
	parse := func(text string) time.Time {
		if d, err := time.ParseDuration(text); err == nil {
			return testDay.Add(d)
		}
		return time.Time{}
	}

	h := auditsearch.Holder{Kind: kind, Name: name, Keys: strings.Split(keys, ","), Details: details}
	for _, p := range periods {
		since, until, _ := strings.Cut(p, "-")
		h.Periods = append(h.Periods, auditsearch.AccessPeriod{Since: parse(since), Until: parse(until)})
	}
	return h
}

// makeAnswers returns the answers of the nodes node1.example and so on.
func makeAnswers(count int, listHolders func(number int) []auditsearch.Holder) (found wire.AuditAccess) {
	for n := 1; n <= count; n++ {
		found.Nodes = append(found.Nodes, auditsearch.Access{Node: cluster.Name(fmt.Sprintf("node%d.example", n)), Holders: listHolders(n)})
	}
	return found
}

func wantAccess(t *testing.T, found wire.AuditAccess, isWhole bool, want string) {
	t.Helper()
	var out strings.Builder
	if err := printAccess(&core.App{Out: &out}, found, testDay, isWhole); err != nil {
		t.Fatal(err)
	}
	if want = "Who could log in as root on 2027-03-01 (UTC):\n" + want; out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

func TestAccessHasOneRowForEachHolder(t *testing.T) {
	found := makeAnswers(5, func(n int) []auditsearch.Holder {
		holders := []auditsearch.Holder{
			makeHolder(auditsearch.Person, "alice", "SHA256:a", nil, "-"),
			makeHolder(auditsearch.Person, "bob", "SHA256:b", nil, fmt.Sprintf("19h59m%ds-20h2m%[1]ds", n)),
			makeHolder(auditsearch.Node, "node1.example", "SHA256:1", nil, "8h-12h"),
			makeHolder(auditsearch.Node, "node1.example", "SHA256:1,SHA256:2", nil, "12h-12h1m"),
			makeHolder(auditsearch.Node, "node1.example", "SHA256:2", nil, "12h1m-"),
			makeHolder(auditsearch.UnmanagedKey, fmt.Sprint("/k:", n), "SHA256:e", audit.Values{"comment": "emergency"}, "-"),
		}
		if n == 4 {
			limits := audit.Values{"from": "10.0.0.0/8", "until": "2027-04-01T00:00:00Z", "scoped": "yes"}
			holders[1] = makeHolder(auditsearch.Person, "bob", "SHA256:b", nil, "19h59m-20h4m")
			holders = append(holders, makeHolder(auditsearch.Person, "dana", "SHA256:d", limits, "-9h", "14h-"))
		}
		return holders
	})

	wantAccess(t, found, true, `
Who              Kind           Nodes      When (UTC)
alice            person         all nodes  all day
bob              person         all nodes  19:59-20:02 (node4: 19:59-20:04)
dana             person         node4      until 09:00, since 14:00; from: 10.0.0.0/8; scoped: yes;
                                           expires: 2027-04-01 00:00
node1.example    candidate      all nodes  since 08:00
key "emergency"  unmanaged key  all nodes  all day
`)
}

func TestAccessOfManyNodes(t *testing.T) {
	found := makeAnswers(100, func(n int) (holders []auditsearch.Holder) {
		if n == 50 {
			return nil
		}

		// Nine nodes have joined on this day, and the last of them has missed the removal.
		period := "-20h"
		if n > 91 {
			period = fmt.Sprintf("%dh-%dh", n-90, 20+n/100)
		}
		holders = append(holders, makeHolder(auditsearch.Person, "alice", "SHA256:a", nil, period))
		if n%10 == 1 {
			holders = append(holders, makeHolder(auditsearch.Person, "bob", "SHA256:b", nil, "-"))
		}
		return holders
	})
	found.Nodes[49].Gaps = []auditsearch.Gap{{Kind: auditsearch.NoList}}
	found.Findings = finding.List{{Subjects: finding.AboutNode("old.example", "")}, {Subjects: finding.AboutNode("node50.example", "")}}

	wantAccess(t, found, true, `
Who    Kind    Nodes                 When (UTC)
alice  person  all nodes but node50  until 20:00 (node100: 10:00-21:00; node92: 02:00-20:00;
                                     node93: 03:00-20:00; node94: 04:00-20:00;
                                     5 other nodes: at most 05:00-20:00)
bob    person  10 nodes              all day; on node1, node11, node21, node31, node41, node51,
                                     node61, node71, node81, node91

The log names nobody on node50.

Not known: others may have had access, too, on node50.

Not known: who had access on the machines that were not searched: old.example.
`)
}

func TestAccessHidesNoLooserRestriction(t *testing.T) {
	found := makeAnswers(4, func(n int) []auditsearch.Holder {
		holders := []auditsearch.Holder{
			makeHolder(auditsearch.Person, "ivy", "SHA256:a", audit.Values{"from": "10.0.0.0/8"}, "-9h"),
			makeHolder(auditsearch.Person, "ivy", "SHA256:a", nil, "9h-"),
			makeHolder(auditsearch.Person, "joe", "SHA256:b,SHA256:c", audit.Values{"key2_options": "verify-required"}, "-"),
			makeHolder(auditsearch.Person, "kim", "SHA256:d", audit.Values{"key1_options": "verify-required"}, "-"),
		}
		if n == 1 { // this node runs release 0.10.0
			holders[3].Periods = nil
		}
		return holders
	})

	wantAccess(t, found, false, `
Who  Kind    Nodes           When (UTC)
ivy  person  all 4 searched  all day; from: anywhere or 10.0.0.0/8
joe  person  all 4 searched  all day; options: none or verify-required
kim  person  all 4 searched  all day (node1: times not known); options: verify-required
`)
}

func TestUnmanagedKeysDoNotPassForOthers(t *testing.T) {
	found := makeAnswers(2, func(n int) []auditsearch.Holder {
		key := func(letter, comment string) auditsearch.Holder {
			return makeHolder(auditsearch.UnmanagedKey, "/k:1", "SHA256:"+strings.Repeat(letter, 43), audit.Values{"comment": comment}, "-")
		}
		return []auditsearch.Holder{key("a", "alice"), key("b", "alice"), key("c", ""), key("d", "x\"\nbob\x1b"), key("e", fmt.Sprint("vendor", n))}
	})

	wantAccess(t, found, false, `
Who                 Kind           Nodes         When (UTC)
SHA256:ccccccccccccccccccccccccccccccccccccccccccc  unmanaged key  node1, node2  all day
key "alice"         unmanaged key  node1, node2  all day;
                                                 SHA256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
key "alice"         unmanaged key  node1, node2  all day;
                                                 SHA256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
key "vendor1"       unmanaged key  node1, node2  all day; also key "vendor2"
key "x\"\nbob\x1b"  unmanaged key  node1, node2  all day
`)
}
