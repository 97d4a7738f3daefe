package access

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func reportSearch(s rpc.KeySearch) rpc.AccessReport { return rpc.AccessReport{Search: &s} }

func reportUnknown(sessions ...string) rpc.AccessReport {
	r := reportSearch(rpc.KeySearch{})
	for _, id := range sessions {
		r.Logins.Unknown = append(r.Logins.Unknown, rpc.Leftover{Session: id})
	}
	return r
}

// takeWith removes a person, after which only node 4 reports something.
func (w *world) takeWith(name string, r rpc.AccessReport) {
	w.take(name)
	w.hear(1, 2, 3)
	w.report(4, r)
	w.confirm()
}

func (w *world) wantList(t *testing.T, when, want string) {
	t.Helper()
	if got := summarize(w.list()); got != want {
		t.Errorf("%s: the list is %q, want %q", when, got, want)
	}
}

func (w *world) dismissCause() {
	w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: w.list()[0].Causes})
}

func TestG4Inventory(t *testing.T) {
	bob := makeFingerprint("bob")
	accepted := reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: bob, AcceptedBy: "0.0.0.0:22"}}})
	message, refused := accepted, reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: bob, Refused: true}}})
	message.RootKeys.Keys, refused.RootKeys.Keys = []rpc.RootKey{{Key: makeKey("bob"), Refuses: true}}, []rpc.RootKey{{Key: makeKey("bob")}}
	account := func(k rpc.AccountKey) rpc.AccessReport {
		return reportSearch(rpc.KeySearch{Accounts: []rpc.AccountKey{k}})
	}
	const unknown = "bob ssh-key node4 unknown open"
	for name, c := range map[string]struct {
		report          rpc.AccessReport
		want, ifUnheard string
	}{
		"sshd accepts":             {accepted, "bob ssh-key node4 sshd-accepts open", unknown},
		"cloud-init's message":     {message, "", ""},
		"a refusal closes nothing": {refused, "bob ssh-key node4 unmanaged-line open", unknown},
		"not asked":                {reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: bob}}, Notes: []string{"vsock"}}), "", ""},
		"unknown session":          {reportUnknown("7"), "bob process node4 unidentified waiting", unknown},
		"unfinished login":         {rpc.AccessReport{Logins: rpc.LoginsReport{Unfinished: []rpc.SSHConnection{{Possible: []string{bob}}}}}, "bob connection node4 unidentified open", unknown},
		"account with sudo":        {account(rpc.AccountKey{Key: bob, File: "/f", Privilege: "group sudo"}), "bob ssh-key node4 other-account waiting", unknown},
		"plain account":            {account(rpc.AccountKey{Key: bob, PID: 7}), "bob connection node4 other-account listed", ""},
		"a colleague's account":    {account(rpc.AccountKey{Key: makeFingerprint("alice"), File: "/f", Privilege: "uid 0"}), "", ""},
	} {
		w := newWorld(t, state.LevelInventory) // the state stores no records of reported access, so a new master lacks them
		w.takeWith("bob", c.report)
		w.wantList(t, name, c.want)
		w.changeMaster()
		w.wantList(t, name+", under a master that has not heard the node", c.ifUnheard)
	}
}

func TestCauseIsDismissedOnce(t *testing.T) {
	source := func(setting string) rpc.AccessReport {
		return rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true, SourcesDigest: cluster.DigestOf([]byte(setting))}}
	}
	rebooted := reportUnknown("7")
	rebooted.Logins.Boot = "next"
	for name, c := range map[string][2]rpc.AccessReport{
		"session":    {reportUnknown("7"), reportUnknown("7", "8")},
		"reboot":     {reportUnknown("7"), rebooted},
		"connection": {reportConnections(rpc.SSHConnection{PID: 7}), reportConnections(rpc.SSHConnection{PID: 8})},
		"source":     {source("a"), source("b")},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.give("carol")
		w.give("dana")
		w.takeWith("bob", c[0])
		w.dismissCause()
		w.changeMaster()
		w.takeWith("carol", c[0])
		w.wantList(t, name, "")
		if w.takeWith("dana", c[1]); !w.list().IsPending() {
			t.Errorf("%s: the dismissal hides another cause", name)
		}
	}
}

func TestLaterSessionIsNotBlamed(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.takeWith("bob", reportUnknown("7"))
	w.report(4, reportUnknown("8"))
	w.wantList(t, "it began after the refusal", "")

	w = newWorld(t, cluster.MinFeatureLevel)
	connected := reportUnknown()
	connected.Logins.Connections = []rpc.SSHConnection{{PID: 7}}
	w.takeWith("bob", connected)
	w.report(4, reportUnknown("8"))
	w.wantList(t, "an unidentified connection may have left it", "bob process node4 unidentified waiting")
}

func TestMachineIsGoneForGood(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
	w.dismissCause()
	w.take("bob")
	w.hear(1, 2, 3)
	w.wantList(t, "after a later removal", "")
}

func TestKeyEndsOnRemovedMachine(t *testing.T) {
	for name, c := range map[string]struct {
		before, after time.Duration // the removal of the machine
		want          string
	}{
		"ended and confirmed": {2 * time.Hour, 0, ""},
		"ends afterwards":     {0, 2 * time.Hour, "dana connection node4 removed-machine listed"},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.give("dana", func(a *state.Admin) { a.Until = w.Now.Add(time.Hour).Truncate(time.Second) })
		w.Now = w.Now.Add(c.before)
		w.hear(1, 2, 3, 4)
		w.confirm()
		w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
		w.Now = w.Now.Add(c.after)
		w.hear(1, 2, 3)
		if got := summarize(w.listDana()); got != c.want {
			t.Errorf("%s: the list is %q, want %q", name, got, c.want)
		}
	}
}

func TestReceipt(t *testing.T) {
	bob := makeFingerprint("bob")
	done := reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: bob, Refused: true}}})
	done.Logins.Ended = map[string]int{bob: 1, makeFingerprint("alice"): 5}
	w := newWorld(t, cluster.MinFeatureLevel)
	wantReceipt := func(want string) {
		t.Helper()
		if got := DescribeSearch(w.observe(), []string{"bob"}).SelectCode(remaining.CodeReceipt); len(got) != 1 || got[0].Text != want || got.LeavesOpen() {
			t.Errorf("the receipt is %+v, want %q", got, want)
		}
	}
	w.take("bob")
	w.report(1, done)
	w.report(2, done)
	w.hear(3) // without a search
	wantReceipt("3 of 4 nodes: key removed, sshd refuses it on 2, sshd not asked on 1, 2 sessions ended")
	w.report(3, done)
	w.report(4, done)
	wantReceipt("4 of 4 nodes: key removed, sshd refuses it, 4 sessions ended")

	// The removal is repeated, and two nodes send no new report.
	w.silence(3)
	w.edit(4, func(n *Node) { n.MissedReport = true })
	wantReceipt("4 of 4 nodes: key removed, sshd refuses it on 2, sshd not asked on 2, 2 sessions ended")
}

func TestReceiptCountsOnlyAnswersOfSSHD(t *testing.T) {
	bob := makeFingerprint("bob")
	for name, c := range map[string]struct {
		offer               rpc.KeyOffer
		refusing, accepting int
	}{
		"refused":     {rpc.KeyOffer{Key: bob, Refused: true}, 1, 0},
		"accepted":    {rpc.KeyOffer{Key: bob, AcceptedBy: "0.0.0.0:22"}, 0, 1},
		"no answer":   {rpc.KeyOffer{Key: bob}, 0, 0},
		"another key": {rpc.KeyOffer{Key: makeFingerprint("alice"), Refused: true}, 0, 0},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.takeWith("bob", reportSearch(rpc.KeySearch{Offers: []rpc.KeyOffer{c.offer}}))
		a := newAssessment(w.observe())
		var got receipt
		got.countNode(a.describeMember(w.S.Node(statetest.ID(4))), a.selectLatestKeys(nil))
		if want := (receipt{nodes: 1, removed: 1, refusing: c.refusing, accepting: c.accepting}); got != want {
			t.Errorf("%s: got %#v, want %#v", name, got, want)
		}
	}
}

func TestG4SearchCoversNodes(t *testing.T) {
	demote := func(w *world) { w.setFlags(2, state.FlagPatch{MasterCandidate: new(false)}) }
	renew := func(w *world) { w.renewKey(2, 1) }
	for name, c := range map[string]struct {
		steps                        []func(*world)
		offer, privileged, connected string // severities
	}{
		"demotion":          {[]func(*world){demote}, "open", "waiting", "waiting"},
		"renewal":           {[]func(*world){renew}, "listed", "listed", ""},
		"renewal, demotion": {[]func(*world){renew, demote}, "open", "waiting", "waiting"},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		key := w.S.Node(statetest.ID(2)).Keys.SSH[0].Fingerprint()
		for _, step := range c.steps {
			step(w)
		}
		w.hear(1, 2, 3)
		want := func(s rpc.KeySearch, entry, severity string) {
			t.Helper()
			if s.Offers == nil {
				s.Offers = []rpc.KeyOffer{{Key: key, Refused: true}}
			}
			w.report(4, reportSearch(s))
			if entry += severity; severity == "" {
				entry = ""
			}
			w.wantList(t, name, entry)
		}
		want(rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: key, AcceptedBy: "0.0.0.0:22"}}}, "node2 ssh-key node4 sshd-accepts ", c.offer)
		want(rpc.KeySearch{Accounts: []rpc.AccountKey{{Key: key, File: "/f", Privilege: "group sudo"}}}, "node2 ssh-key node4 other-account ", c.privileged)
		want(rpc.KeySearch{Accounts: []rpc.AccountKey{{Key: key, PID: 7, Privilege: "group sudo"}}}, "node2 connection node4 other-account ", c.connected)
		want(rpc.KeySearch{Accounts: []rpc.AccountKey{{Key: key, File: "/f"}}}, "node2 ssh-key node4 other-account ", "listed")
	}
}

// The first key is replaced for a demotion, the second one only renewed. The third was in use at a
// demotion without a rotation.
func TestSharedKeyIsRoutineWithoutADemotion(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	in := w.observe()
	record := func(version uint64, h remaining.Holder) state.RevokedKey {
		return state.RevokedKey{Holder: h, Version: cluster.Version{Epoch: 1, Version: version}, Renewed: h == remaining.SharedSSHKey}
	}
	node, shared := remaining.Holder{Kind: remaining.Node, Name: "node2"}, remaining.SharedSSHKey
	in.Revocations.Keys = []state.RevokedKey{record(5, node), record(6, shared), record(9, shared)}
	if routine, keys := newAssessment(in).indexRoutineKeys(), in.Revocations.Keys; routine[&keys[1]] || !routine[&keys[2]] {
		t.Errorf("routine: the first %v, the second %v", routine[&keys[1]], routine[&keys[2]])
	}
	in.Revocations.Keys = append(in.Revocations.Keys, record(10, node), record(20, shared))
	if routine, keys := newAssessment(in).indexRoutineKeys(), in.Revocations.Keys; routine[&keys[2]] || routine[&keys[4]] {
		t.Errorf("routine: the second %v, the third %v", routine[&keys[2]], routine[&keys[4]])
	}
}
