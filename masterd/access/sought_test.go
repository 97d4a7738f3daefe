package access

import (
	"encoding/json"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// reportSought lets node 4 answer a request that has named the given keys.
func (w *world) reportSought(sought *rpc.SoughtKeys, r rpc.AccessReport) {
	w.report(4, r)
	w.heard[statetest.ID(4)].Report.Sought = sought
}

func TestListSoughtKeys(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	w.give("carol", func(a *state.Admin) { a.Until = w.Now.Add(day) })
	candidate := w.S.Node(statetest.ID(2)).Keys.SSH[0].Fingerprint()
	demoted := w.S.Node(statetest.ID(3)).Keys.SSH[0].Fingerprint()
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})

	in := w.observe()
	in.RootKeys = map[cluster.NodeID]RootKeys{
		statetest.ID(2): {Files: map[string]string{"of a candidate": "id_rsa"}},
		statetest.ID(3): {Files: map[string]string{"of a demoted node": "id_rsa"}},
	}
	got := ListSoughtKeys(in)

	want := slices.Sorted(slices.Values([]string{makeFingerprint("bob"), makeFingerprint("carol"), demoted, "of a demoted node"}))
	if !slices.Equal(got.Revoked, want) {
		t.Errorf("got the revoked keys %q, want %q", got.Revoked, want)
	}
	for _, key := range []string{makeFingerprint("alice"), candidate, "of a candidate"} {
		if !got.HasValid(key) {
			t.Errorf("the valid keys %q lack %q", got.Valid, key)
		}
	}
}

// TestTruncatedReportProvesOnlySoughtKeys: node 4 reports after bob's removal, and shows no line of his.
func TestTruncatedReportProvesOnlySoughtKeys(t *testing.T) {
	const unknown = "bob ssh-key node4 unknown open"
	bob := []string{makeFingerprint("bob")}
	for name, c := range map[string]struct {
		sought     *rpc.SoughtKeys
		lacksValid bool
		isProved   bool
	}{
		"named as revoked":          {&rpc.SoughtKeys{Revoked: bob}, true, true},
		"named as valid":            {&rpc.SoughtKeys{Valid: bob}, false, true},
		"valid, and others omitted": {&rpc.SoughtKeys{Valid: bob}, true, false},
		"not named":                 {&rpc.SoughtKeys{Revoked: []string{"another"}}, false, false},
		"ordinary request":          {nil, false, false},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.take("bob")
		w.hear(1, 2, 3)
		isUnchecked := func(g gap) bool {
			a := newAssessment(w.observe())
			return slices.ContainsFunc(a.findGaps(a.keys, false)[g], func(p gapPlace) bool { return p.node == statetest.Name(4) })
		}

		w.reportSought(c.sought, rpc.AccessReport{RootKeys: rpc.RootKeysReply{Truncated: true, LacksValid: c.lacksValid}})
		want := unknown
		if c.isProved {
			want = ""
		}
		if got := summarize(w.list()); got != want || isUnchecked(gapNoReport) == c.isProved {
			t.Errorf("%s: got %q, not checked: %t; want %q", name, got, isUnchecked(gapNoReport), want)
		}

		w.reportSought(c.sought, rpc.AccessReport{Search: &rpc.KeySearch{Truncated: true, LacksValid: c.lacksValid}})
		if got := isUnchecked(gapNotSearched); got == c.isProved {
			t.Errorf("%s: other accounts not checked: got %t, want %t", name, got, !c.isProved)
		}
	}
}

// TestTruncationClosesNoSighting: a line that was seen is not gone merely because a full list omits it.
func TestTruncationClosesNoSighting(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	w.hear(1, 2, 3)
	w.report(4, rpc.AccessReport{Search: &rpc.KeySearch{
		Accounts: []rpc.AccountKey{{Account: "git", Key: makeFingerprint("bob"), File: "keys", Line: 1}},
	}})

	full := rpc.AccessReport{Search: &rpc.KeySearch{Truncated: true}}
	w.report(4, full)
	if got, want := summarize(w.list()), "bob ssh-key node4 other-account listed"; got != want {
		t.Errorf("after an ordinary request: got %q, want %q", got, want)
	}

	w.reportSought(ListSoughtKeys(w.observe()), full)
	if got := summarize(w.list()); got != "" {
		t.Errorf("after a request for the key: got %q, want nothing", got)
	}
}

// TestLargestRequestFits: the state's lists of revoked keys hold fewer than 75,000 keys, and there are fewer
// than twice state.MaxNodes current and removed machines.
func TestLargestRequestFits(t *testing.T) {
	const ofPeopleAndCandidates = 25_000
	count := 75_000 + ofPeopleAndCandidates + 2*state.MaxNodes*32
	text, err := json.Marshal(rpc.AccessSoughtRequest{SoughtKeys: rpc.SoughtKeys{Revoked: slices.Repeat([]string{makeFingerprint("bob")}, count)}})
	if limit := min(rpc.MethodAccessSought.MaxBody, rpc.MethodRootKeysSought.MaxBody); err != nil || int64(len(text)) > limit {
		t.Errorf("%d keys take %d bytes (%v), and the limit is %d", count, len(text), err, limit)
	}
}
