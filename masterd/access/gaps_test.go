package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// newRemoval returns a world in which node3 is demoted and bob removed, and node4 has sent an edited report.
func newRemoval(t *testing.T, edit func(*rpc.AccessReport)) *demotion {
	d := newDemotion(t, cluster.ReachCandidates)
	d.take("bob")
	for i := 1; i <= 4; i++ {
		d.answer(i, func(r *rpc.AccessReport) {
			if r.Search.Offers = append(r.Search.Offers, rpc.KeyOffer{Key: makeFingerprint("bob"), Refused: true}); i == 4 {
				edit(r)
			}
		})
	}
	return d
}

func (w *world) summarizeBob() string {
	list := DescribeSearch(w.observe(), []string{"bob"})
	if list.LeavesOpen() {
		w.TB.Fatalf("the exit status changes: %+v", list)
	}
	return strings.NewReplacer("Remaining access of bob: ", "", ".lab.test", "").Replace(list.SelectCode(remaining.CodeSummary)[0].Text)
}

func TestPeopleAndNodesHaveTheSameGaps(t *testing.T) {
	fail := func(kind fault.UncheckedKind, subject string) func(*rpc.AccessReport) {
		return func(r *rpc.AccessReport) {
			r.Search.Unchecked, r.Search.Notes = []fault.Unchecked{{Kind: kind, Subject: subject}}, []string{"why"}
		}
	}
	const notSearched = "an sshd or account that was not searched (node4)"
	for _, c := range []struct {
		gap  string
		edit func(*rpc.AccessReport)
	}{
		{"", func(*rpc.AccessReport) {}},
		{"a directory of accounts (sss on node4)", fail(fault.UncheckedDirectory, "sss")},
		{"the home of an account (carol on node4)", fail(fault.UncheckedHome, "carol")},
		{"a connection to an account (deploy on node4)", fail(fault.UncheckedConnection, "deploy")},
		{"an sshd ([::]:22 on node4)", fail(fault.UncheckedSSHD, "[::]:22")},
		{"a check of a newer release (node4)", fail("future", "")},
		{"processes that sessions have left (node4)", func(r *rpc.AccessReport) {
			r.Logins.Unchecked = []fault.Unchecked{{Kind: fault.UncheckedProcesses}}
		}},
		{notSearched, func(r *rpc.AccessReport) { r.Search = nil }},
		{notSearched, func(r *rpc.AccessReport) { r.Search.Offers[0].Refused, r.Search.Offers[1].Refused = false, false }},
		{notSearched, func(r *rpc.AccessReport) { r.Search.Accounts = make([]rpc.AccountKey, rpc.MaxAccountKeys+1) }},
	} {
		d, want := newRemoval(t, c.edit), "none"
		if c.gap != "" {
			want = "none found; not checked: " + c.gap
		}
		_, ofNode, _ := d.prove(t)
		in := d.observe()
		if !strings.Contains(remaining.FormatUnchecked(DescribeSearch(in, nil)), string(gapRootKeys)) {
			t.Error("no notice of the demoted node whose own keys are not known")
		}
		in.RootKeys = map[cluster.NodeID]RootKeys{statetest.ID(3): {Complete: true}}
		ofAll := strings.ReplaceAll(remaining.FormatSummary(nil, DescribeSearch(in, nil)), ".lab.test", "")
		if ofBob := d.summarizeBob(); ofBob != want || ofNode != want || ofAll != want {
			t.Errorf("bob: %q, node3: %q, all: %q; want %q", ofBob, ofNode, ofAll, want)
		}
	}
}

func TestConfirmedRemovalNeedsNewReports(t *testing.T) {
	for name, change := range map[string]func(*world){
		"a new master":     (*world).changeMaster,
		"a silent node":    func(w *world) { w.silence(4) },
		"a failed request": func(w *world) { w.edit(4, func(n *Node) { n.MissedReport = true }) },
	} {
		d := newRemoval(t, func(*rpc.AccessReport) {})
		d.confirm()
		change(d.world)
		for _, got := range []string{d.summarizeBob(), remaining.FormatSummary(nil, DescribeSearch(d.observe(), nil))} {
			if !strings.HasPrefix(got, "none found; not checked: "+string(gapNoReport)) {
				t.Errorf("%s: %q", name, got)
			}
		}
	}
}

// A node that joined after the removal offers other keys to its sshd, or none at all. Only the summary
// of that person says so, and the status of the cluster does not.
func TestKeyThatWasNotOfferedIsNotChecked(t *testing.T) {
	for others := range 2 {
		d := newRemoval(t, func(r *rpc.AccessReport) { r.Search.Offers = r.Search.Offers[:others] })
		if got, want := d.summarizeBob(), "none found; not checked: "+string(gapNotSearched)+" (node4)"; got != want {
			t.Errorf("with %d other offers: got %q, want %q", others, got, want)
		}
		if got := remaining.FormatUnchecked(DescribeSearch(d.observe(), nil)); strings.Contains(got, string(gapNotSearched)) {
			t.Errorf("with %d other offers, the status says %q", others, got)
		}
	}
}

func TestUnconfirmedRestoreIsNotChecked(t *testing.T) {
	d := newRemoval(t, func(*rpc.AccessReport) {})
	d.S.Recovered = &state.Recovered{}
	d.S.Recovered.Unconfirmed.Epoch = 1
	if _, ofNode, _ := d.prove(t); ofNode != "none found; not checked: "+string(gapRecovery) || d.summarizeBob() != ofNode {
		t.Errorf("node3: %q, bob: %q", ofNode, d.summarizeBob())
	}
	if d.dismissAll(); d.summarizeBob() != "none" {
		t.Errorf("after the review: %q", d.summarizeBob())
	}
}

func TestRemovalNamesKeysByTheirComment(t *testing.T) {
	d := newRemoval(t, func(r *rpc.AccessReport) {
		r.RootKeys.Keys = []rpc.RootKey{
			{Key: makeKey("laptop"), Comment: "Bob@laptop2"},
			{Key: makeKey("other"), Comment: "bobby@laptop"},
			{Key: makeKey("cloud"), Comment: "bob", Refuses: true},
			{Key: makeKey("alice"), Comment: "bob"},
			{Key: makeKey("bob"), Comment: "bob"},
		}
	})
	got := DescribeSearch(d.observe(), []string{"bob"}).SelectCode(remaining.CodeKeyComment)
	if len(got) != 1 || got.LeavesOpen() || len(got[0].Subjects) != 1 || !strings.Contains(got[0].Subjects[0].Detail, "Bob@laptop2") || !slices.Contains(got[0].People, "bob") {
		t.Errorf("%+v", got)
	}
}
