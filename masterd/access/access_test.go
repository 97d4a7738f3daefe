package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

//testsum:norace the package starts no goroutines

// TestRemovalOfPerson: bob is removed, nodes 1 to 3 confirm, and node 4 does what the case says.
// The result is the same with and without a stored record.
func TestRemovalOfPerson(t *testing.T) {
	bob, anonymous := makeFingerprint("bob"), rpc.SSHConnection{PID: 70}
	reports := func(r rpc.AccessReport) func(*world) { return func(w *world) { w.report(4, r) } }
	offline := func(w *world) { w.setFlags(4, state.FlagPatch{Offline: new(true)}) }
	shared := rpc.AccessReport{RootKeys: rpc.RootKeysReply{Shared: []rpc.SharedFile{{File: "/f", Nodes: []cluster.NodeID{statetest.ID(4)}}}}}
	for name, c := range map[string]struct {
		then func(*world)
		want string
	}{
		"confirms":           {func(w *world) { w.hear(4) }, ""},
		"silent":             {func(w *world) { w.silence(4) }, "bob ssh-key node4 unreachable open ends"},
		"silent for long":    {func(w *world) { w.silence(4); w.Now = w.Now.Add(31 * day) }, "bob connection node4 unreachable open"},
		"sshd has no expiry": {func(w *world) { w.edit(4, func(n *Node) { n.Ack.SSHUntil = time.Time{} }) }, "bob ssh-key node4 unreachable open"},
		"new master":         {func(w *world) { w.changeMaster(); w.hear(1, 2, 3) }, "bob ssh-key node4 unreachable open ends"},
		"offline":            {offline, "bob ssh-key node4 offline waiting ends"},
		"offline, confirms":  {func(w *world) { offline(w); w.hear(4) }, ""},
		"given back":         {func(w *world) { w.give("bob") }, ""},
		"cannot write": {func(w *world) {
			w.edit(4, func(n *Node) {
				n.Ack.Version, n.Enforces, n.Problem = w.S.Head().Version, false, "apply: read-only file system"
				n.Report = NewReport(*n, rpc.AccessReport{Version: n.Ack.Version}, w.Now)
			})
		}, "bob ssh-key node4 not-enforced open ends"},
		"an old file is back": {func(w *world) {
			w.hear(4)
			w.edit(4, func(n *Node) {
				n.Enforces, n.Problem, n.Report.Written = false, "apply", []cluster.SSHKey{makeKey("bob")}
			})
		}, "bob ssh-key node4 not-enforced open ends"},
		"an old disk is back": {func(w *world) {
			old := w.heard[statetest.ID(4)].Ack
			w.hear(4)
			w.confirm()
			w.edit(4, func(n *Node) { n.Ack = old })
		}, "bob ssh-key node4 unreachable open ends"},
		"cannot save, then silent": {func(w *world) {
			w.hear(4)
			w.edit(4, func(n *Node) { n.Ack.Durable = false })
			w.confirm()
			w.silence(4)
		}, "bob ssh-key node4 unreachable open ends"},
		"old report":        {func(w *world) { w.edit(4, func(n *Node) { n.Ack.Version = w.S.Head().Version }) }, "bob ssh-key node4 unknown open"},
		"lines incomplete":  {reports(rpc.AccessReport{RootKeys: rpc.RootKeysReply{Problems: []string{"x"}}}), "bob ssh-key node4 unknown open"},
		"logins incomplete": {reports(rpc.AccessReport{Logins: rpc.LoginsReport{Problems: []string{"x"}}}), "bob ssh-key node4 unknown open"},
		"report too long":   {reports(reportConnections(slices.Repeat([]rpc.SSHConnection{{Method: "password"}}, maxConnections+1)...)), "bob ssh-key node4 unknown open"},
		"line":              {reports(reportLine(rpc.RootKey{Key: makeKey("bob")})), "bob ssh-key node4 unmanaged-line open"},
		"line that expires": {reports(reportLine(rpc.RootKey{Key: makeKey("bob"), Expires: statetest.Epoch.Add(day)})), "bob ssh-key node4 unmanaged-line open ends"},
		"line that expired": {reports(reportLine(rpc.RootKey{Key: makeKey("bob"), Expires: statetest.Epoch})), ""},
		"line that refuses": {reports(reportLine(rpc.RootKey{Key: makeKey("bob"), Refuses: true})), ""},
		"line of alice":     {reports(reportLine(rpc.RootKey{Key: makeKey("alice")})), ""},
		"connection":        {reports(reportConnections(rpc.SSHConnection{Key: bob})), "bob connection node4 not-enforced open"},
		"other connections": {reports(reportConnections(rpc.SSHConnection{Key: makeFingerprint("alice")}, rpc.SSHConnection{Method: "password"}, rpc.SSHConnection{Possible: []string{"x"}})), ""},
		"doubtful":          {reports(reportConnections(rpc.SSHConnection{Possible: []string{"x", bob}})), "bob connection node4 unidentified open"},
		"unidentified": {func(w *world) {
			w.report(4, reportConnections(anonymous))
			w.confirm()
			w.report(4, reportConnections(anonymous))
		}, "bob connection node4 unidentified open"},
		"unidentified, begun later": {func(w *world) {
			w.report(4, reportConnections(anonymous))
			w.report(4, reportConnections(rpc.SSHConnection{PID: 71}))
		}, ""},
		"unidentified, begun by a line": {func(w *world) {
			w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob")}))
			w.confirm()
			w.report(4, reportConnections(anonymous))
		}, "bob connection node4 unidentified open"},
		"tmux":                   {reports(rpc.AccessReport{Logins: rpc.LoginsReport{Leftovers: []rpc.Leftover{{Session: "7", Key: bob}}}}), "bob process node4 left-running waiting"},
		"shared file":            {func(w *world) { w.report(3, shared) }, "bob ssh-key node3 shared-file open; bob ssh-key node4 unreachable open ends"},
		"shared file, confirmed": {func(w *world) { w.report(3, shared); w.hear(4) }, ""},
		"removed": {func(w *world) {
			w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
		}, "bob ssh-key node4 removed-machine listed ends; node4 ssh-key node4 removed-machine listed ends"},
	} {
		for _, level := range []int{state.LevelLeaders, cluster.MinFeatureLevel} {
			w := newWorld(t, level)
			w.take("bob")
			w.hear(1, 2, 3)
			c.then(w)
			if got := summarize(w.list()); got != c.want {
				t.Errorf("%s, level %d: got %q, want %q", name, level, got, c.want)
			}
		}
	}
}

func TestHistories(t *testing.T) {
	lock := func(w *world) {
		w.Do(state.KindLock, state.LockChange{On: new(true)})
		w.hear(1, 2, 3, 4)
		w.confirm()
	}
	offline := func(w *world, i int) { w.setFlags(i, state.FlagPatch{Offline: new(true), MasterCandidate: new(false)}) }
	remove := func(w *world, i int) { w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(i)}) }
	noRecipient := func(a *state.Admin) { a.Recipient = "" }
	endsIn := func(w *world, d time.Duration) func(*state.Admin) {
		return func(a *state.Admin) { a.Until = w.Now.Add(d) }
	}
	for name, c := range map[string]struct {
		run  func(*world)
		want string
	}{
		"nothing revoked, nobody heard": {func(w *world) { w.changeMaster() }, ""},
		"confirmed to an earlier master": {func(w *world) {
			w.take("bob")
			w.hear(1, 2, 3, 4)
			w.confirm()
			w.changeMaster()
		}, ""},
		"a line was reported to an earlier master": {func(w *world) {
			w.take("bob")
			w.give("carol")
			w.take("carol")
			w.hear(1, 2, 3)
			w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob")}))
			w.confirm()
			w.changeMaster()
		}, "bob ssh-key node4 unknown open"},
		"a line long after the removal": {func(w *world) {
			w.take("bob")
			for i := range 2 * state.ChainRecent {
				w.renewKey(2, i)
			}
			w.Now = w.Now.Add(1000 * day)
			w.hear(1, 2, 3)
			w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob")}))
		}, "bob ssh-key node4 unmanaged-line open"},
		"a replaced key": {func(w *world) {
			w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("new")} })
			w.hear(1, 2, 3)
		}, "bob ssh-key node4 unreachable open ends"},
		"an end that has not come": {func(w *world) { w.give("bob", endsIn(w, day)) }, ""},
		"an end that a node has missed": {func(w *world) {
			w.give("bob", endsIn(w, day))
			w.Now = w.Now.Add(2 * day)
			w.hear(1, 2, 3)
		}, "bob ssh-key node4 unreachable open ends"},
		"an end after the last report": {func(w *world) {
			w.give("bob", endsIn(w, day))
			w.hear(4)
			w.confirm()
			w.Now = w.Now.Add(2 * day)
			w.hear(1, 2, 3)
		}, "bob ssh-key node4 unknown open"},
		"a lease that a node has not seen shortened": {func(w *world) {
			w.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{PeopleLeaseSeconds: new(uint32(86400))}})
			w.take("bob")
			w.Now = w.Now.Add(20 * day)
			w.hear(1, 2, 3)
		}, "bob ssh-key node4 unreachable open ends"},
		"a demotion": {func(w *world) {
			w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
			w.hear(1, 2)
		}, "node3 ssh-key node4 unreachable open ends; node3 certificate node4 unreachable open ends"},
		"a node's key in a line": {func(w *world) {
			key := w.S.Node(statetest.ID(2)).Keys.SSH[0]
			w.renewKey(2, 1)
			w.hear(1, 2, 3)
			w.report(4, reportLine(rpc.RootKey{Key: key}))
		}, "node2 ssh-key node4 unmanaged-line open"},
		"renewals after a dismissal": {func(w *world) {
			offline(w, 4)
			w.renewKey(2, 0)
			w.hear(1, 2, 3)
			w.dismissAll()
			w.Now = w.Now.Add(90 * day)
			w.renewKey(2, 1)
			w.hear(1, 2, 3)
		}, ""},
		"a revocation after a dismissal": {func(w *world) {
			offline(w, 4)
			w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("new")} })
			w.hear(1, 2, 3)
			w.dismissAll()
			w.take("bob")
			w.hear(1, 2, 3)
		}, "bob ssh-key node4 offline waiting ends"},
		"open entries cannot be dismissed": {func(w *world) { w.take("bob"); w.hear(1, 2, 3); w.dismissAll() }, "bob ssh-key node4 unreachable open ends"},
		"a locked candidate": {func(w *world) {
			lock(w)
			w.give("bob", noRecipient)
			w.hear(1, 2, 4)
			w.confirm()
			w.changeMaster()
		}, "bob recipient-key node3 old-lock open"},
		"a recipient key is given back": {func(w *world) { lock(w); w.give("bob", noRecipient); w.give("bob") }, ""},
		"a new unlock key": {func(w *world) {
			w.Do(state.KindLock, state.LockChange{Shared: new("one")})
			lock(w)
			w.Do(state.KindLock, state.LockChange{Shared: new("two")})
			w.hear(1, 2)
		}, "unlock-key recipient-key node3 old-lock open"},
		"a former candidate": {func(w *world) {
			lock(w)
			offline(w, 3)
			w.give("bob", noRecipient)
			w.hear(1, 2, 4)
		}, "bob recipient-key node3 old-lock waiting"},
		"a former candidate without keys": {func(w *world) {
			lock(w)
			offline(w, 3)
			w.hear(1, 2, 4)
			w.edit(3, func(n *Node) { n.Erased = w.S.Head().Version })
			w.confirm()
			w.changeMaster()
			w.give("bob", noRecipient)
			w.hear(1, 2, 4)
		}, ""},
		"a removed machine, later":  {func(w *world) { remove(w, 4); w.take("bob"); w.hear(1, 2, 3); w.Now = w.Now.Add(31 * day) }, "bob connection node4 removed-machine listed"},
		"a removed machine expired": {func(w *world) { remove(w, 4); w.Now = w.Now.Add(31 * day); w.take("bob"); w.hear(1, 2, 3) }, ""},
		"a removed machine had confirmed": {func(w *world) {
			w.take("bob")
			w.hear(1, 2, 3, 4)
			w.confirm()
			remove(w, 4)
		}, "node4 ssh-key node4 removed-machine listed ends"},
	} {
		w := newWorld(t, state.LevelVerbatim)
		c.run(w)
		list := w.list()
		got, want := strings.Split(summarize(list), "; "), strings.Split(c.want, "; ")
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// TestRecordBeginsWithEarlierRemovals: the rise of the level stores what was derived before it.
func TestRecordBeginsWithEarlierRemovals(t *testing.T) {
	w := newWorld(t, state.LevelLeaders)
	w.take("bob")
	w.hear(1, 2, 3)
	before := w.list()
	w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelVerbatim})
	if after := w.list(); len(after) != 1 || after[0].ID != before[0].ID || len(w.S.Revocations.Keys) != 1 {
		t.Errorf("before: %v, after: %v", before, after)
	}
}

func TestPreview(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.report(2, reportConnections(rpc.SSHConnection{Key: makeFingerprint("bob")}))
	w.report(3, reportLine(rpc.RootKey{Key: makeKey("bob")}))
	w.silence(4)
	in := w.observe()
	w.take("bob")
	if got := summarize(ListRemaining(in.AssumeEnforced(w.S))); got != "bob ssh-key node3 unmanaged-line open; bob ssh-key node4 unreachable open ends" {
		t.Error(got)
	}
}

// TestTextOfNodes: what a node says stays one bounded line, and reaches no command unchecked.
func TestTextOfNodes(t *testing.T) {
	w, text := newWorld(t, cluster.MinFeatureLevel), strings.Repeat("\x1b[2J\n; x", 5000)
	w.take("bob")
	w.hear(1, 2, 3)
	r := rpc.AccessReport{Logins: rpc.LoginsReport{Problems: []string{text}, Leftovers: []rpc.Leftover{{Session: text, Key: makeFingerprint("bob")}}}}
	for i := range rpc.MaxRootKeys {
		r.RootKeys.Keys = append(r.RootKeys.Keys, rpc.RootKey{Key: makeKey("bob"), File: text, Line: i, Skipped: "linked"})
	}
	w.report(4, r)
	list := w.list()
	for _, e := range list {
		if s := e.String(); len(s) > 4000 || strings.ContainsAny(s, "\x1b\n") {
			t.Errorf("%d bytes: %.200q", len(s), s)
		}
	}
	if hidden := list.HidePeople(); len(list) != 3 || strings.Contains(summarize(hidden)+hidden[0].String(), "bob") || hidden[0].Keys != nil {
		t.Errorf("%s, hidden: %v", summarize(list), hidden)
	}
}

// TestNothingToAsk: a cluster that has completed its revocations makes the master ask nobody.
func TestNothingToAsk(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.changeMaster()
	if q := ListQuestions(w.observe()); len(q) > 0 {
		t.Errorf("without a revocation: %v", q)
	}
	w.take("bob")
	w.hear(1, 2, 3)
	if q := ListQuestions(w.observe()); len(q) != 1 || !q[statetest.ID(4)].Fresh {
		t.Errorf("with a silent node: %v", q)
	}
}
