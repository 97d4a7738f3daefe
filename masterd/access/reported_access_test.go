package access

import (
	"fmt"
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

// way is a report of node 4 that shows access, and one in which the check for it gave no answer.
type way struct{ found, unanswered rpc.AccessReport }

func reportGap(kind fault.UncheckedKind, subject string) rpc.AccessReport {
	return reportSearch(rpc.KeySearch{Unchecked: []fault.Unchecked{{Kind: kind, Subject: subject}}})
}

func reportOffer(o rpc.KeyOffer) rpc.AccessReport {
	o.Key = makeFingerprint("bob")
	return reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{o}})
}

func listWays() map[string]way {
	bob := makeFingerprint("bob")
	inAccount := func(file, privilege string) rpc.AccessReport {
		return reportSearch(rpc.KeySearch{Accounts: []rpc.AccountKey{{Account: "deploy", Key: bob, File: file, Privilege: privilege}}})
	}
	noFiles := rpc.AccessReport{RootKeys: rpc.RootKeysReply{Problems: []string{"late"}}}
	noLogins := rpc.AccessReport{Logins: rpc.LoginsReport{Problems: []string{"late"}}}
	accepted := reportOffer(rpc.KeyOffer{AcceptedBy: "sshd"})
	process := rpc.AccessReport{Logins: rpc.LoginsReport{Leftovers: []rpc.Leftover{{Session: "7", Key: bob}}}}

	return map[string]way{
		"line":                    {reportLine(rpc.RootKey{Key: makeKey("bob")}), noFiles},
		"key command":             {accepted, reportOffer(rpc.KeyOffer{})},
		"key that is not offered": {accepted, reportSearch(rpc.KeySearch{})},
		"other source":            {rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}}, noFiles},
		"copy with sudo":          {inAccount("/f", "sudo"), reportGap(fault.UncheckedHome, "deploy")},
		"copy without sudo":       {inAccount("/f", ""), reportGap(fault.UncheckedHome, "3 more accounts")},
		"connection with sudo":    {inAccount("", "sudo"), reportGap(fault.UncheckedConnection, "deploy")},
		"connection of root":      {reportConnections(rpc.SSHConnection{PID: 7, Key: bob}), noLogins},
		"process":                 {process, reportGap(fault.UncheckedProcesses, "")},
		"machine key":             {reportLine(rpc.RootKey{Key: makeKey("machine")}), noFiles},
		"machine key with sudo": {
			reportMachineKeyIn(rpc.AccountKey{Account: "deploy", File: "/f", Privilege: "sudo"}),
			reportGap(fault.UncheckedHome, "deploy"),
		},
		"connection of a machine with sudo": {
			reportMachineKeyIn(rpc.AccountKey{Account: "deploy", Privilege: "sudo"}),
			reportGap(fault.UncheckedConnection, "deploy"),
		},
		"connection of a machine": {
			reportConnections(rpc.SSHConnection{PID: 7, Key: makeFingerprint("machine")}),
			reportConnections(rpc.SSHConnection{PID: 7}),
		},
	}
}

// plantWay demotes node 3, which has a key of its own, and removes bob. It returns the entry that a
// report of node 4 then causes.
func plantWay(t *testing.T, level int, found rpc.AccessReport) (*world, remaining.Entry) {
	t.Helper()
	w := newWorld(t, level)
	w.Do(state.KindRevocationsConfirm, state.RevocationsConfirm{RootKeys: map[cluster.NodeID]remaining.RootKeys{
		statetest.ID(3): {Files: map[string]string{makeFingerprint("machine"): "/id"}, Complete: true},
	}})
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
	w.takeWith("bob", found)

	list := w.list()
	if len(list) != 1 {
		t.Fatalf("got the list %q, want one entry", summarize(list))
	}
	return w, list[0]
}

func (w *world) removeLastNode() {
	w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
	w.hear(1, 2, 3)
	w.confirm()
}

func (w *world) wantEntry(t *testing.T, when string, want remaining.Entry) {
	t.Helper()
	if !slices.ContainsFunc(w.list(), func(e remaining.Entry) bool { return e.ID == want.ID && e.IsLasting() }) {
		t.Errorf("%s: got %q, want %q among them", when, summarize(w.list()), summarize(remaining.List{want}))
	}
}

func TestG4OnlyAnAnswerClosesAnEntry(t *testing.T) {
	for name, c := range listWays() {
		for _, level := range []int{remaining.LevelMachines, cluster.MinFeatureLevel} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				w, entry := plantWay(t, level, c.found)
				for range 2 {
					w.report(4, c.unanswered)
					w.confirm()
					w.wantEntry(t, "without an answer", entry)
				}

				if level >= remaining.LevelReportedAccess {
					w.changeMaster()
					w.hear(1, 2, 3)
					w.confirm()
					w.wantEntry(t, "under a master without a report", entry)
					w.report(4, c.unanswered)
					w.wantEntry(t, "under a master without an answer", entry)
				} else if w.S.Revocations.ReportedAccess != nil {
					t.Errorf("got the stored sightings %v, want none", w.S.Revocations.ReportedAccess)
				}

				clean := reportOffer(rpc.KeyOffer{Refused: true})
				clean.Search.Unchecked = []fault.Unchecked{{Kind: fault.UncheckedHome, Subject: "other"}}
				w.report(4, clean)
				w.confirm()
				w.wantList(t, "after the check", "")
				w.changeMaster()
				w.wantList(t, "after the check and a failover", "")
			})
		}
	}
}

func TestUnansweredEntryEnds(t *testing.T) {
	for name, c := range listWays() {
		w, entry := plantWay(t, cluster.MinFeatureLevel, c.found)
		w.changeMaster()
		w.give("bob")
		if entry.Holder.Kind == remaining.Person {
			w.wantList(t, name+", granted again", "")
		}
	}

	c := listWays()["key that is not offered"]
	w, _ := plantWay(t, cluster.MinFeatureLevel, c.found)
	w.report(4, c.unanswered)
	w.dismissAll()
	w.wantList(t, "dismissed", "")
	w.report(4, c.found)
	w.wantList(t, "dismissed and found again", "bob ssh-key node4 sshd-accepts open")

	w.report(4, reportOffer(rpc.KeyOffer{Refused: true}))
	w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob"), Expires: w.Now.Add(day)}))
	w.confirm()
	w.changeMaster()
	w.wantList(t, "before the expiry", "bob ssh-key node4 unknown open; bob ssh-key node4 unmanaged-line open ends")
	w.Now = w.Now.Add(2 * day)
	w.wantList(t, "after the expiry", "bob ssh-key node4 unknown open")
}

func TestG4RemovedMachineGivesNoFalseDate(t *testing.T) {
	for name, c := range listWays() {
		w, entry := plantWay(t, cluster.MinFeatureLevel, c.found)
		check := func(when string) {
			isSame := func(e remaining.Entry) bool { return e.Credential == entry.Credential && e.IsLasting() }
			if list := w.list(); !slices.ContainsFunc(list.SelectHolder(entry.Holder), isSame) || list.IsPending() {
				t.Errorf("%s, %s: got %q, want only listed entries, and no date for %s", name, when, summarize(list), entry.Holder.Name)
			}
		}

		w.removeLastNode()
		check("removed")
		if own := w.list().SelectHolder(remaining.Holder{Kind: remaining.Node, Name: string(statetest.Name(4))}); own[0].Until == nil {
			t.Errorf("%s: got %q, want a date for Rolekey's own lines", name, summarize(own))
		}

		w.changeMaster()
		w.confirm()
		check("after a failover")
		w.Now = w.Now.Add(400 * day)
		check("after all leases")

		w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{remaining.IdentifyMachine(statetest.ID(4))}})
		w.confirm()
		if len(w.list()) > 0 || w.S.Revocations.ReportedAccess != nil {
			t.Errorf("%s, dismissed: got %q and the record %v, want neither", name, summarize(w.list()), w.S.Revocations.ReportedAccess)
		}
	}
}

// TestPersonLeavesAfterMachine: only bob has a hand-written line on the removed machine.
func TestPersonLeavesAfterMachine(t *testing.T) {
	for level, wantBob := range map[int]string{remaining.LevelMachines: " ends", cluster.MinFeatureLevel: ""} {
		w := newWorld(t, level)
		w.give("carol")
		w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob")}))
		w.removeLastNode()
		w.changeMaster()
		w.take("bob")
		w.take("carol")
		w.hear(1, 2, 3)

		want := "bob ssh-key node4 removed-machine listed" + wantBob + "; carol ssh-key node4 removed-machine listed ends"
		if got := summarize(w.list().SelectPeople()); got != want {
			t.Errorf("level %d: got %q, want %q", level, got, want)
		}
		if got := remaining.FormatUnchecked(DescribeSearch(w.observe(), []string{"carol"})); !strings.Contains(got, string(gapRemoved)) {
			t.Errorf("level %d: got %q, want %q", level, got, gapRemoved)
		}
		if groups := w.list().SelectPeople().ListFindings().GroupByCause(); groups[len(groups)-1].Until == nil {
			t.Errorf("level %d: got the findings %v, want a date for carol", level, groups)
		}
	}
}

func TestUnansweredIsAskedAgain(t *testing.T) {
	command := listWays()["key command"]
	directory := fault.Unchecked{Kind: fault.UncheckedDirectory, Subject: "sss", Lasting: fault.SiteDirectoryService}
	for name, c := range map[string]struct {
		first, second rpc.AccessReport
		isOffline     bool
		want          string
	}{
		"an entry":          {command.found, command.unanswered, false, "report true, retry false, keys 1"},
		"a gap":             {second: command.unanswered, want: "report true, retry true, keys 0"},
		"a directory":       {second: reportSearch(rpc.KeySearch{Unchecked: []fault.Unchecked{directory}})},
		"an entry, offline": {command.found, command.unanswered, true, ""},
		"a gap, offline":    {second: command.unanswered, isOffline: true},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		if c.isOffline {
			w.setFlags(4, state.FlagPatch{Offline: new(true)})
		}
		w.takeWith("bob", c.first)
		w.report(4, c.second)

		got := ""
		if q, ok := ListQuestions(w.observe())[statetest.ID(4)]; ok {
			got = fmt.Sprintf("report %t, retry %t, keys %d", q.Report, q.IsRetry, len(q.Search.Keys))
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// TestSightingsAreBounded: a hostile node cannot make the command that stores confirmations fail.
func TestSightingsAreBounded(t *testing.T) {
	long := strings.Repeat("<\xff\x1b", 1000)
	r := reportSearch(rpc.KeySearch{})
	r.RootKeys.Keys = []rpc.RootKey{{Key: makeKey("bob"), File: long}}
	for i := range rpc.MaxAccountKeys {
		r.Search.Accounts = append(r.Search.Accounts, rpc.AccountKey{Key: makeFingerprint("bob"), Account: fmt.Sprint(i, long), File: long})
	}

	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	for i := range 4 {
		w.report(i+1, r)
	}
	w.confirm()
	w.changeMaster()
	if got := w.S.Revocations.ReportedAccess[statetest.ID(4)]; len(got) != remaining.MaxReportedAccess || got[0].Reason != remaining.UnmanagedLine {
		t.Errorf("got %d sightings, want %d, with root's line first", len(got), remaining.MaxReportedAccess)
	}
}

func TestProofNamesItsKeys(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.give("carol")
	w.take("carol")
	w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("new")} })
	w.take("bob")
	want := []string{makeFingerprint("new"), makeFingerprint("bob")}
	if got := ListKeysOfPeople(w.observe(), []string{"bob"}); !slices.Equal(got, want) {
		t.Errorf("got the keys %v of bob, want %v", got, want)
	}

	w.renewKey(2, 1)
	w.renewKey(3, 1)
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
	last := statetest.SSHKey(3, "renewed 1").Fingerprint()
	if got := ListKeysOfNodes(w.observe(), []cluster.NodeID{statetest.ID(3)}); len(got) != 2 || got[0] != last {
		t.Errorf("got the keys %v of node 3, want %s and the renewed one", got, last)
	}
}

// TestSightingFollowsMachine: the machine joins again, and has forgotten bob's key.
func TestSightingFollowsMachine(t *testing.T) {
	for name, c := range map[string]struct{ hasSource, isDismissed, want bool }{
		"with the key command": {hasSource: true, want: true},
		"without it":           {},
		"dismissed":            {hasSource: true, isDismissed: true},
	} {
		w, _ := plantWay(t, cluster.MinFeatureLevel, listWays()["key command"].found)
		w.removeLastNode()
		if c.isDismissed {
			w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{remaining.IdentifyMachine(statetest.ID(4))}})
		}
		w.rejoinLastNode()

		r := reportSearch(rpc.KeySearch{})
		r.RootKeys.OtherKeys = c.hasSource
		named := ListQuestions(w.observe())[statetest.ID(5)].Search.Keys
		w.report(5, r)
		w.edit(5, func(n *Node) { n.Report.Named = named })
		if got := summarize(w.list()); strings.Contains(got, "sshd-accepts waiting") != c.want {
			t.Errorf("%s: got %q, want sshd's acceptance among them: %t", name, got, c.want)
		}
	}
}
