package access

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// wantVerdict checks the summary in list, and that a finding for programs comes with a mention of
// dismissed entries.
func wantVerdict(t *testing.T, when string, list finding.List, want string) {
	t.Helper()
	_, got, _ := strings.Cut(list.SelectCode(remaining.CodeSummary)[0].Text, ": ")
	if got = strings.ReplaceAll(got, ".lab.test", ""); got != want {
		t.Errorf("%s: the summary is %q, want %q", when, got, want)
	}

	hasFinding := len(list.SelectCode(remaining.CodeDismissed)) > 0
	if hasFinding != strings.Contains(want, "dismissed") || list.LeavesOpen() {
		t.Errorf("%s: the findings are %+v, want advisory ones that agree with %q", when, list, want)
	}
}

// scanWith lets node 4 send r, and the candidates a report that shows nothing. All checks have run.
func (w *world) scanWith(r rpc.AccessReport) {
	search := rpc.KeySearch{}
	for _, k := range w.S.Revocations.Keys {
		search.Offers = append(search.Offers, rpc.KeyOffer{Key: k.Fingerprint, Refused: true})
	}
	for i := 1; i <= 3; i++ {
		w.report(i, reportSearch(search))
	}

	if r.Search != nil {
		search.Accounts = r.Search.Accounts
	}
	r.Search = &search
	w.report(4, r)
	w.confirm()
}

func TestG4SummaryNamesDismissedEntries(t *testing.T) {
	const apart = "none, apart from 1 dismissed entry on node4"
	bob := makeFingerprint("bob")
	line := rpc.AccountKey{Account: "deploy", Key: bob, File: "/keys", Privilege: "group sudo"}
	connection := rpc.AccountKey{Account: "deploy", Key: bob, PID: 7, Privilege: "group sudo"}
	accounts := func(list ...rpc.AccountKey) rpc.AccessReport { return reportSearch(rpc.KeySearch{Accounts: list}) }
	source := rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}}

	for name, c := range map[string]struct {
		report  rpc.AccessReport
		byCause bool
		want    string
	}{
		"account with sudo":   {accounts(line), false, apart},
		"account- ID":         {accounts(line), true, apart},
		"line and connection": {accounts(line, connection), false, "none, apart from 2 dismissed entries on node4"},
		"plain account":       {accounts(rpc.AccountKey{Account: "git", Key: bob, File: "/keys"}), false, apart},
		"own session":         {rpc.AccessReport{Logins: rpc.LoginsReport{Leftovers: []rpc.Leftover{{Session: "7", Key: bob}}}}, false, apart},
		"entry of a source":   {source, false, apart},
		"source- ID":          {source, true, "none"},
		"unknown session":     {reportUnknown("7"), true, "none"},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.take("bob")
		w.scanWith(c.report)
		if c.byCause {
			w.dismissCause()
		} else {
			w.dismissEntries(w.list())
		}

		w.scanWith(c.report)
		w.wantList(t, name, "")
		wantVerdict(t, name, DescribeSearch(w.observe(), []string{"bob"}), c.want)
		if preview := PreviewSummary(w.observe().AssumeEnforced(w.S), []string{"bob"}); c.want != "none" {
			wantVerdict(t, name+", dry run", preview, strings.Replace(c.want, "none", "none is expected", 1))
		} else if preview != nil {
			t.Errorf("%s: the dry run has the findings %+v, want none", name, preview)
		}

		w.scanWith(rpc.AccessReport{})
		wantVerdict(t, name+", closed", DescribeSearch(w.observe(), []string{"bob"}), "none")
	}
}

func TestDismissedEntryOfAColleagueIsNotMentioned(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	r := reportSearch(rpc.KeySearch{Accounts: []rpc.AccountKey{{Account: "git", Key: makeFingerprint("bob"), File: "/keys"}}})
	w.give("carol")
	w.take("bob")
	w.scanWith(r)
	w.dismissAll()

	w.take("carol")
	w.scanWith(r)
	wantVerdict(t, "carol", DescribeSearch(w.observe(), []string{"carol"}), "none")

	w.silence(3)
	wantVerdict(t, "bob, with a silent node", DescribeSearch(w.observe(), []string{"bob"}),
		"none found, apart from 1 dismissed entry on node4; not checked: a node without a complete report (node3)")
}

func TestG4DismissedMachineKeyIsMentioned(t *testing.T) {
	w, key := prepareTable(t, keyOfMachine)
	report := reportLine(rpc.RootKey{Key: key, File: "/keys", Line: 1})
	prove := func() finding.List {
		w.scanWith(report)
		return ProveLoss(w.observe(), Loss{Node: statetest.ID(5), Name: statetest.Name(5)}).Findings
	}

	w.setFlags(5, state.FlagPatch{Drained: new(true)})
	wantVerdict(t, "drained", prove(), "possible on node4")
	w.dismissAll()

	w.setFlags(5, state.FlagPatch{Drained: new(false)})
	w.setFlags(5, state.FlagPatch{Offline: new(true)})
	wantVerdict(t, "set offline", prove(), "none, apart from 1 dismissed entry on node4")

	report = reportConnections(rpc.SSHConnection{PID: 7, Key: key.Fingerprint()})
	wantVerdict(t, "only a connection is left", prove(), "none, apart from 1 dismissed entry on node4")
}
