package judge

import (
	"slices"
	"testing"
)

// newRemoval returns a history in which bob is removed while n2 is cut off. His key works there until
// n2 returns, and the cluster says so.
func newRemoval() *History {
	entries := func() []Entry {
		return []Entry{{Holder: "person/bob", Credential: KindSSHKey, Keys: []string{"SHA256:b"}, Node: "n2", Until: at(90)}}
	}
	return &History{
		Credentials: []Credential{{ID: "key", Key: "person/bob", Value: "key", Taken: s, Fingerprint: "SHA256:b"}},
		Ops:         []Op{{Key: "person/bob", Begin: 10 * s, End: 12 * s, Answer: Done, Late: []Late{{Node: "n2"}}, Output: &Output{Entries: entries()}}},
		Listings: []Listing{
			{Begin: 11 * s, End: 13 * s}, // it may be older than the removal
			{Begin: 20 * s, End: 21 * s, Entries: entries()},
			{Begin: 29 * s, End: 31 * s}, // n2 may have returned after the login
			{Begin: 40 * s, End: 41 * s, Final: true},
		},
		Calls: []Call{
			{Credential: "key", Way: SSH, Node: "n2", Begin: 30 * s, End: 32 * s, Accepted: true},
			{Credential: "key", Way: SSH, Node: "n1", Begin: 11 * s, End: 14 * s, Accepted: true},
			{Credential: "key", Way: SSH, Node: "n2", Begin: 50 * s, End: 51 * s},
		},
	}
}

func TestRemainingAccess(t *testing.T) {
	listed, complete := []string{RuleListed}, []string{RuleComplete}
	entry := func(h *History) *Entry { return &h.Listings[1].Entries[0] }
	later := func(value string) Op {
		return Op{Key: "person/bob", Value: value, Begin: 22 * s, End: 23 * s, Answer: Done, Output: &Output{}}
	}
	reopen := func(o Opening) func(*History) {
		return func(h *History) { h.Calls[2].Accepted, h.Openings = true, []Opening{o} }
	}
	for name, c := range map[string]struct {
		broken []string
		change func(*History)
	}{
		"as it is":                     {nil, func(*History) {}},
		"missing in the list":          {listed, func(h *History) { h.Listings[1].Entries = nil }},
		"missing in the output":        {listed, func(h *History) { h.Ops[0].Output.Entries = nil }},
		"another node":                 {listed, func(h *History) { entry(h).Node = "n1" }},
		"no node":                      {listed, func(h *History) { entry(h).Node = "" }},
		"all nodes, after a recovery":  {nil, func(h *History) { entry(h).Node, entry(h).Reason = "", ReasonRecovery }},
		"another person":               {listed, func(h *History) { entry(h).Holder = "person/ann" }},
		"another key":                  {listed, func(h *History) { entry(h).Keys = []string{"SHA256:a"} }},
		"only a connection is listed":  {listed, func(h *History) { entry(h).Credential = KindConnection }},
		"it works longer than it says": {listed, func(h *History) { entry(h).Until = at(25) }},
		"a key covers a connection":    {nil, func(h *History) { h.Calls[0].Way = Shared }},
		"but not a disk":               {listed, func(h *History) { h.Calls[0].Way = Unlock }},
		"it works after it was closed": {listed, func(h *History) { h.Calls[2].Accepted = true }},
		"exit code 0":                  {complete, func(h *History) { h.Ops[0].Output.Complete = true }},
		"the removal failed":           {nil, func(h *History) { h.Ops[0].Answer, h.Calls[2].Accepted = Failed, true }},
		"bob is added again":           {nil, func(h *History) { h.Ops = append(h.Ops, later("other")) }},
		"a repeated removal is silent": {[]string{"nothing revoked is accepted after its bound", RuleListed}, func(h *History) { h.Ops = append(h.Ops, later("")) }},
		"root opened it":               {nil, reopen(Opening{Node: "n2", From: 45 * s, Until: at(46)})},
		"on another node":              {listed, reopen(Opening{Node: "n1", From: 45 * s})},
		"before the last list":         {listed, reopen(Opening{From: 35 * s, Until: at(36)})},
		"root dismissed it":            {nil, func(h *History) { h.Dismissed, h.Listings[1].Entries = h.Listings[1].Entries, nil }},
		"it is listed for ever":        {[]string{RuleEmptied}, func(h *History) { h.Listings[3].Entries = h.Listings[1].Entries }},
		"it can only expire":           {nil, func(h *History) { h.Listings[3].Entries = []Entry{{Reason: ReasonExpires}} }},
		"it was denied":                {[]string{RuleDenied}, func(h *History) { h.Denials = []Denial{{"key", "n2", 25 * s, 35 * s}} }},
		"the denial ended meanwhile":   {nil, func(h *History) { h.Denials = []Denial{{"key", "n2", 25 * s, 31 * s}} }},
	} {
		h := newRemoval()
		c.change(h)
		var broken []string
		for _, f := range Check(h) {
			broken = append(broken, f.Rule)
		}
		if broken = slices.Compact(broken); !slices.Equal(broken, c.broken) {
			t.Errorf("%s: broken rules %q, want %q", name, broken, c.broken)
		}
	}
}
