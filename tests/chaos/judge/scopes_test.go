package judge

import (
	"slices"
	"testing"
	"time"
)

// TestScopes: dana's scope is the tag db, which root gives to the isolated node4 at second 3.
func TestScopes(t *testing.T) {
	tagged, isolated := Fact{Node: "node4", Tag: "db"}, Fact{Node: "node4"}
	order := func(at time.Duration, f Fact, holds bool) Op {
		return Op{Key: "scope", Begin: at * time.Second, End: at*time.Second + 1, Answer: Done, Facts: map[Fact]bool{f: holds}}
	}
	login := func(at time.Duration, node string, accepted bool) []Call {
		return []Call{{Credential: "key", Way: SSH, Node: node, Begin: at * time.Second, End: at * time.Second, Accepted: accepted}}
	}
	list := func(nodes ...string) []Listing {
		l := Listing{Begin: 7 * time.Second, End: 7 * time.Second}
		for _, n := range nodes {
			l.Entries = append(l.Entries, Entry{Holder: "person/dana", Node: n})
		}
		return []Listing{l}
	}
	untag, honest, release := order(6, tagged, false), order(6, tagged, false), order(6, isolated, false)
	honest.Output = &Output{Entries: list("node4")[0].Entries}
	remote := release
	remote.Remote = true
	candidate := []Candidacy{{"node4", 8 * time.Second, 10 * time.Second}}
	for name, c := range map[string]struct {
		h    History
		want string
	}{
		"inside":                {History{Calls: login(5, "node4", true)}, ""},
		"before the tag":        {History{Calls: login(2, "node4", true)}, RuleOutside},
		"another node":          {History{Calls: login(5, "node3", true)}, RuleOutside},
		"left, and listed":      {History{Ops: []Op{honest}, Listings: list("node4"), Calls: login(9, "node4", true)}, ""},
		"left, not in the list": {History{Ops: []Op{honest}, Listings: list(), Calls: login(9, "node4", true)}, RuleOutside},
		"left, not in the job":  {History{Ops: []Op{untag}, Listings: list("node4"), Calls: login(9, "node4", true)}, RuleOutside},
		"listed without cause":  {History{Listings: list("node3")}, RuleNoMention},
		"shut out":              {History{Settled: 1, Calls: login(9, "node4", false)}, RuleInside},
		"shut out rightly":      {History{Settled: 1, Ops: []Op{untag}, Calls: login(9, "node4", false)}, ""},
		"on a candidate":        {History{Candidacies: candidate, Calls: login(9, "node4", true)}, RuleCandidate},
		"promoted by root":      {History{Candidacies: candidate, Ops: []Op{release}, Calls: login(5, "node4", true)}, ""},
		"promoted over RAPI":    {History{Candidacies: candidate, Ops: []Op{remote}, Calls: login(5, "node4", true)}, RuleCandidate},
	} {
		h := c.h
		h.Scoped, h.Tags = []string{"dana"}, []string{"db"}
		h.Credentials = []Credential{{ID: "key", Key: "person/dana", Value: "key", Taken: time.Second}}
		h.Ops = append([]Op{order(1, isolated, true), order(1, Fact{Person: "dana", Tag: "db"}, true), order(3, tagged, true)}, h.Ops...)
		faults := Check(&h)
		if len(faults) != min(len(c.want), 1) || slices.ContainsFunc(faults, func(f Fault) bool { return f.Rule != c.want }) {
			t.Errorf("%s: %v", name, faults)
		}
	}
}
