package judge

import (
	"strings"
	"testing"
	"time"
)

//testsum:norace the package starts no goroutines

const s = time.Second

func at(seconds int) *time.Duration {
	d := time.Duration(seconds) * s
	return &d
}

// quiet returns the history of a run without any fault. Node n2 is demoted and promoted again.
func quiet() *History {
	return &History{
		Pool: 1, Lease: 10 * s, SSHLease: 100 * s, Start: map[string]string{"role/n1": Candidate, "role/n2": Candidate, "role/n3": Regular},
		Ops: []Op{
			{Key: "role/n2", Value: Regular, Begin: 10 * s, End: 12 * s, Answer: Done, Late: []Late{{Node: "n3", RPC: at(20), SSH: at(90)}}},
			{Key: "role/n2", Value: Candidate, Begin: 30 * s, End: 31 * s, Answer: Done},
			{Key: "person/ann", Value: "key1", Begin: 10 * s, End: 40 * s, Answer: Unknown},
		},
		Looks: []Look{
			{Kind: "role", Begin: 11 * s, End: 13 * s, Values: map[string]string{"role/n2": Candidate}},
			{Kind: "role", Begin: 14 * s, End: 15 * s, Values: map[string]string{"role/n2": Regular}},
			{Kind: "", Begin: 50 * s, End: 51 * s, Values: map[string]string{"role/n1": Candidate, "role/n2": Candidate, "role/n3": Regular, "person/ann": "key1"}},
		},
		Credentials: []Credential{{ID: "old", Key: "role/n2", Value: Candidate, Taken: 5 * s}, {ID: "new", Key: "role/n2", Value: Candidate, Taken: 35 * s}},
		Calls: []Call{
			{Credential: "old", Way: RPC, Node: "n1", Begin: 11 * s, Accepted: true},
			{Credential: "old", Way: RPC, Node: "n1", Begin: 13 * s},
			{Credential: "old", Way: RPC, Node: "n3", Begin: 19 * s, Accepted: true},
			{Credential: "old", Way: SSH, Node: "n3", Begin: 80 * s, Accepted: true},
			{Credential: "new", Way: RPC, Node: "n1", Begin: 40 * s, Accepted: true},
		},
		Maps:  []Map{{"n1", 1, 7, "a"}, {"n2", 1, 7, "a"}, {"n2", 2, 7, "b"}},
		Lines: []Line{{Node: "n1", Text: "ssh-ed25519 AAAA mine", At: 20 * s}},
		Jobs:  []Job{{ID: 1, Status: "error", Ended: true, Promoted: []string{"n2"}}},
		Ends: []End{
			{Node: "n1", Map: "b", Keys: []string{"role/n1", "role/n2", "person/ann"}, Lines: []string{"ssh-ed25519 AAAA mine"}, Values: map[string]string{"person/ann": "key1"}},
			{Node: "n2", Map: "b", Keys: []string{"role/n1", "role/n2", "person/ann"}},
		},
	}
}

func TestQuiet(t *testing.T) {
	for _, f := range Check(quiet()) {
		t.Error(f)
	}
}

// TestFaults breaks each promise alone, in every way that the rules know.
func TestFaults(t *testing.T) {
	for name, c := range map[string]struct {
		rule  string
		spoil func(*History)
	}{
		"fork":               {"fork", func(h *History) { h.Maps[1].Hash = "c" }},
		"confirmed node":     {"revoked", func(h *History) { h.Calls[1].Accepted = true }},
		"after the lease":    {"revoked", func(h *History) { h.Calls[2].Begin = 21 * s }},
		"after SSH's expiry": {"revoked", func(h *History) { h.Calls[3].Begin = 91 * s }},
		"old key of a node that is a candidate again": {"revoked", func(h *History) {
			h.Calls = append(h.Calls, Call{Credential: "old", Way: RPC, Node: "n1", Begin: 45 * s, Accepted: true})
		}},
		"removed person": {"revoked", func(h *History) {
			h.Ops = append(h.Ops, Op{Key: "person/bob", Begin: 10 * s, End: 11 * s, Answer: Done})
			h.Credentials = append(h.Credentials, Credential{ID: "bob", Key: "person/bob", Value: "key1", Taken: s})
			h.Calls = append(h.Calls, Call{Credential: "bob", Way: SSH, Node: "n1", Begin: 12 * s, Accepted: true})
		}},
		"service": {"revoked", func(h *History) {
			h.Ops = append(h.Ops, Op{Key: "grant/n2", Value: "db", Begin: 10 * s, End: 11 * s, Answer: Done}, Op{Key: "grant/n2", Begin: 20 * s, End: 21 * s, Answer: Done})
			h.Credentials = append(h.Credentials, Credential{ID: "cert", Key: "grant/n2", Value: "db", Taken: s})
			h.Calls = append(h.Calls, Call{Credential: "cert", Way: Service, Node: "n1", Begin: 12 * s, Accepted: true})
			if len(revoked(h)) > 0 {
				panic("an order that changes nothing revokes nothing")
			}
			h.Calls = append(h.Calls, Call{Credential: "cert", Way: Service, Node: "n1", Begin: 22 * s, Accepted: true})
		}},
		"offline node after the lease": {"revoked", func(h *History) {
			h.Ops[0].Late = nil
			h.Start["role/n3"], h.Looks[2].Values["role/n3"] = Offline, Offline
			h.Calls[2].Begin = 23 * s
		}},
		"lost demotion":   {"linearizable", func(h *History) { h.Looks[1].Values["role/n2"] = Candidate }},
		"from nowhere":    {"linearizable", func(h *History) { h.Looks[1].Values["role/n3"] = Drained }},
		"lost person":     {"linearizable", func(h *History) { h.Ops[2].Answer, h.Looks[2].Values["person/ann"] = Done, "" }},
		"failed, yet did": {"linearizable", func(h *History) { h.Ops[2].Answer = Failed }},
		"other map":       {"at the end", func(h *History) { h.Ends[1].Map = "a" }},
		"missing key":     {"at the end", func(h *History) { h.Ends[1].Keys = h.Ends[1].Keys[1:] }},
		"key too many":    {"at the end", func(h *History) { h.Ends[1].Keys = append(h.Ends[1].Keys, "role/n3") }},
		"nobody's key":    {"at the end", func(h *History) { h.Ends[1].Keys = append(h.Ends[1].Keys, "?") }},
		"other value":     {"at the end", func(h *History) { h.Ends[0].Values["person/ann"] = "key2" }},
		"foreign line":    {"foreign line", func(h *History) { h.Ends[0].Lines = nil }},
		"job":             {"job", func(h *History) { h.Jobs[0].Ended = false }},
	} {
		t.Run(name, func(t *testing.T) {
			h := quiet()
			c.spoil(h)
			found := false
			for _, f := range Check(h) {
				found = found || strings.Contains(f.Rule, c.rule)
			}
			if !found {
				t.Errorf("no fault of the rule %q in %v", c.rule, Check(h))
			}
		})
	}
}

// TestOffline: a node that was brought back, and confirmed, has no excuse.
func TestOffline(t *testing.T) {
	h := quiet()
	h.Start["role/n3"] = Offline
	h.Ops[0].Late = nil
	h.Calls[2].Begin = 13 * s
	excused := func() bool { return len(revoked(h)) == 0 }
	if !excused() {
		t.Error("an offline node trusts until its lease ends")
	}
	h.Ops = append(h.Ops, Op{Key: "role/n3", Value: Online, Begin: s, End: 2 * s, Answer: Done})
	if excused() {
		t.Error("the node was online")
	}
}

// TestRoles checks what the cluster does with a node by itself.
func TestRoles(t *testing.T) {
	for _, c := range []struct {
		name, start string
		pool        int
		order       []string
		read        string
		ok          bool
	}{
		{"a candidate comes back as one", Candidate, 1, []string{Offline, Online}, Candidate, true},
		{"and not as a regular node", Candidate, 1, []string{Offline, Online}, Regular, false},
		{"a regular node comes back as one", Regular, 1, []string{Offline, Online}, Candidate, false},
		{"the pool has room", Regular, 3, []string{Offline, Online}, Candidate, true},
		{"a demoted node stays out", Candidate, 3, []string{Regular}, Candidate, false},
		{"a drained node stays out", Candidate, 3, []string{Drained}, Candidate, false},
		{"until it is undrained", Candidate, 3, []string{Drained, Undrained}, Candidate, true},
		{"a demotion takes nobody back", Offline, 1, []string{Regular}, Offline, true},
		{"a node is added again", Candidate, 1, []string{Leaving, Joined}, Regular, true},
		{"its role waits until then", Candidate, 1, []string{Leaving}, Offline, true},
		{"a demoted one does not return", Candidate, 3, []string{Offline, Regular, Online}, Candidate, false},
	} {
		h := &History{Pool: c.pool, Start: map[string]string{"role/n": c.start}}
		now := time.Duration(0)
		for _, value := range c.order {
			h.Ops = append(h.Ops, Op{Key: "role/n", Value: value, Begin: now, End: now + s, Answer: Done})
			now += 2 * s
		}
		h.Looks = []Look{{Begin: now, End: now + s, Values: map[string]string{"role/n": c.read}}}
		if ok := len(linear(h)) == 0; ok != c.ok {
			t.Errorf("%s: read %s: %t, want %t", c.name, c.read, ok, c.ok)
		}
	}
}

// TestExtract: the extract holds the readings that contradict each other, and no others.
func TestExtract(t *testing.T) {
	h := &History{Pool: 1, Start: map[string]string{"role/n": Candidate}}
	for i := range 40 {
		value := Candidate
		if i == 20 {
			value = Regular
		}
		h.Looks = append(h.Looks, Look{Begin: time.Duration(i) * s, End: time.Duration(i) * s, Values: map[string]string{"role/n": value}})
	}
	if f := linear(h); len(f) != 1 || len(f[0].Extract) != 1 || !strings.Contains(f[0].Extract[0], "20.000") {
		t.Errorf("%v", f)
	}
}
