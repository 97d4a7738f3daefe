package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

var everybody = []int{1, 2, 3, 4, 5, 6}

// newScopedWorld adds the isolated nodes 4 and 5 with the tag db, and 6 with the tag web. Dana is
// root on tag:db.
func newScopedWorld(tb statetest.TB) *world {
	w := newWorld(tb, cluster.FeatureLevel)
	w.Add(5)
	w.Add(6)
	w.Isolate(4, "db")
	w.Isolate(5, "db")
	w.Isolate(6, "web")
	w.scopeDana("db")
	w.hear(everybody...)
	return w
}

// scopeDana makes dana root on the nodes with these tags; none: on all nodes.
func (w *world) scopeDana(tags ...string) {
	w.giveDana(func(a *state.Admin) {
		if a.Scope = nil; len(tags) > 0 {
			a.Scope = &state.Scope{Tags: tags}
		}
	})
}

// giveDana changes dana's record, or adds one.
func (w *world) giveDana(edit func(*state.Admin)) {
	a := state.Admin{Name: "dana", SSH: []cluster.SSHKey{makeKey("dana")}}
	if old := w.S.Admin("dana"); old != nil {
		a = *old
	}
	edit(&a)
	w.Do(state.KindAdmin, state.AdminChange{Name: "dana", Set: &a})
}

func (w *world) untag(i int, tag string) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), DelTags: []string{tag}})
}

func (w *world) tag(i int, tag string) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), AddTags: []string{tag}})
}

func (w *world) listDana() remaining.List {
	return w.list().SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "dana"})
}

func describeUnreachable(nodes ...int) string {
	var lines []string
	for _, i := range nodes {
		lines = append(lines, fmt.Sprintf("dana ssh-key node%d unreachable open ends", i))
	}
	return strings.Join(lines, "; ")
}

// TestG4ScopesOnSilentNodes: no node answers after the change, unless the case says so.
func TestG4ScopesOnSilentNodes(t *testing.T) {
	settle := func(w *world) { w.hear(everybody...); w.confirm() }
	limit := func(w *world) {
		w.giveDana(func(a *state.Admin) { a.From = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} })
	}
	remove := func(w *world) { w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)}) }
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"removed":          {func(w *world) { w.take("dana") }, describeUnreachable(4, 5)},
		"another scope":    {func(w *world) { w.scopeDana("web") }, describeUnreachable(4, 5)},
		"wider scope":      {func(w *world) { w.scopeDana("db", "web") }, ""},
		"everywhere":       {func(w *world) { w.scopeDana() }, ""},
		"from everywhere":  {func(w *world) { w.scopeDana(); w.scopeDana("db") }, describeUnreachable(1, 2, 3, 6)},
		"joins later":      {func(w *world) { w.scopeDana(); w.scopeDana("db"); w.Add(7) }, describeUnreachable(1, 2, 3, 6)},
		"tag removed":      {func(w *world) { w.untag(4, "db") }, describeUnreachable(4)},
		"tag given back":   {func(w *world) { w.untag(4, "db"); w.tag(4, "db") }, ""},
		"one confirmed":    {func(w *world) { w.untag(4, "db"); settle(w); w.untag(5, "db") }, describeUnreachable(5)},
		"then removed":     {func(w *world) { w.untag(4, "db"); w.take("dana") }, describeUnreachable(4, 5)},
		"removed later":    {func(w *world) { w.untag(4, "db"); settle(w); w.take("dana") }, describeUnreachable(5)},
		"added elsewhere":  {func(w *world) { w.take("dana"); w.scopeDana("web") }, describeUnreachable(4, 5)},
		"added again":      {func(w *world) { w.take("dana"); w.scopeDana("db") }, ""},
		"fewer places":     {limit, describeUnreachable(4, 5)},
		"limit, new node":  {func(w *world) { limit(w); w.tag(6, "db") }, describeUnreachable(4, 5)},
		"limit, node back": {func(w *world) { w.untag(4, "db"); limit(w); w.tag(4, "db") }, describeUnreachable(4, 5)},
		"offline":          {func(w *world) { w.setFlags(4, state.FlagPatch{Offline: new(true)}); w.untag(4, "db") }, "dana ssh-key node4 offline waiting ends"},
		"expired there":    {func(w *world) { w.untag(4, "db"); w.Now = w.Now.Add(31 * day) }, "dana connection node4 unreachable open"},
		"master capable": {func(w *world) {
			w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{MasterCapable: new(true)}, Unmark: true})
		}, describeUnreachable(4)},
		"ends automatically": {func(w *world) {
			w.giveDana(func(a *state.Admin) { a.Until = w.Now.Add(day).Truncate(day) })
			w.tag(6, "db")
			w.untag(4, "db")
			settle(w)
			w.Now = w.Now.Add(2 * day)
		}, "dana ssh-key node5 unknown open; dana ssh-key node6 unknown open"},
		"node removed":         {remove, "dana ssh-key node4 removed-machine listed ends"},
		"removed unconfirmed":  {func(w *world) { w.untag(4, "db"); remove(w) }, "dana ssh-key node4 removed-machine listed ends"},
		"removed confirmed":    {func(w *world) { w.untag(4, "db"); settle(w); remove(w); w.take("dana") }, describeUnreachable(5)},
		"removed machine back": {func(w *world) { remove(w); w.hear(1, 2, 3, 5, 6); w.confirm(); w.Add(4) }, "dana ssh-key node4 unknown open"},
	} {
		w := newScopedWorld(t)
		c.change(w)
		w.changeMaster()
		if got := summarize(w.listDana()); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// TestG4ScopesAndReports: what a node reports counts only where the key must not work.
func TestG4ScopesAndReports(t *testing.T) {
	line, open := reportLine(rpc.RootKey{Key: makeKey("dana"), File: "/root/keys", Line: 1}), rpc.SSHConnection{PID: 7, Key: makeFingerprint("dana")}
	shared := rpc.AccessReport{RootKeys: rpc.RootKeysReply{Shared: []rpc.SharedFile{{File: "/keys", Nodes: []cluster.NodeID{statetest.ID(4), statetest.ID(5)}}}}}
	for name, c := range map[string]struct {
		report  rpc.AccessReport
		removed bool
		want    string
	}{
		"line":           {report: line, want: "dana ssh-key node4 unmanaged-line open"},
		"connection":     {report: reportConnections(open), want: "dana connection node4 not-enforced open"},
		"unidentified":   {report: reportConnections(rpc.SSHConnection{PID: 7}), want: "dana connection node4 unidentified open"},
		"incomplete":     {report: rpc.AccessReport{RootKeys: rpc.RootKeysReply{Problems: []string{"unreadable"}}}, want: "dana ssh-key node4 unknown open"},
		"shared file":    {report: shared, want: "dana ssh-key node4 shared-file open"},
		"other source":   {report: rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}}, want: "dana ssh-key  other-source waiting"},
		"removed, doubt": {reportConnections(rpc.SSHConnection{PID: 7}), true, "dana connection node4 unidentified open; dana connection node5 unidentified open"},
		"removed, line":  {line, true, "dana ssh-key node4 unmanaged-line open; dana ssh-key node5 unmanaged-line open; dana ssh-key node6 unmanaged-line open"},
	} {
		w := newScopedWorld(t)
		for _, i := range []int{4, 5, 6} {
			w.report(i, c.report)
		}
		if w.untag(4, "db"); c.removed {
			w.take("dana")
		}
		for _, i := range []int{4, 5, 6} {
			w.report(i, c.report)
		}
		w.confirm()
		if list := w.listDana(); summarize(list) != c.want || strings.Contains(list[0].Detail, "node6") {
			t.Errorf("%s: got %q, want %q\n%v", name, summarize(list), c.want, list)
		}
	}
}

// TestG4StricterKeyOptions: nodes 4 and 5 miss the maps with these options.
func TestG4StricterKeyOptions(t *testing.T) {
	const keyType = ssh.KeyAlgoSKED25519
	key := cluster.SSHKey{Type: keyType, Blob: ssh.Marshal(struct{ Type, Key, Application string }{keyType, strings.Repeat("k", 32), "ssh:"})}
	none, noTouch, verify := cluster.KeyOptions{}, cluster.KeyOptions{NoTouchRequired: true}, cluster.KeyOptions{VerifyRequired: true}
	for _, c := range []struct {
		first    cluster.KeyOptions
		then     []cluster.KeyOptions
		stricter bool
	}{
		{none, []cluster.KeyOptions{verify}, true},
		{noTouch, []cluster.KeyOptions{none}, true},
		{noTouch, []cluster.KeyOptions{verify, none}, true},
		{none, []cluster.KeyOptions{noTouch}, false},
		{verify, []cluster.KeyOptions{none}, false},
		{none, []cluster.KeyOptions{verify, none}, false},
	} {
		for _, removed := range []bool{false, true} {
			w := newScopedWorld(t)
			set := func(o cluster.KeyOptions) {
				w.giveDana(func(a *state.Admin) {
					a.SSH, a.Options, a.Scope = []cluster.SSHKey{key}, a.Options.With(key, o), &state.Scope{Tags: []string{"db"}}
				})
			}
			set(c.first)
			w.hear(everybody...)
			if w.confirm(); removed {
				w.take("dana")
			}
			for _, o := range c.then {
				set(o)
			}
			w.changeMaster()
			if got, want := summarize(w.listDana()), map[bool]string{true: describeUnreachable(4, 5)}[c.stricter]; got != want {
				t.Errorf("%v, removed %t, then %v: got %q, want %q", c.first, removed, c.then, got, want)
			}
		}
	}
}

// TestG4ManyNarrowingsStaySmall: merged records keep the silent node, and add no other.
func TestG4ManyNarrowingsStaySmall(t *testing.T) {
	w, answering := newScopedWorld(t), []int{1, 2, 3, 5, 6}
	for i := 7; i < 30; i++ {
		w.Add(i)
		w.Isolate(i, "db")
		answering = append(answering, i)
	}
	w.untag(4, "db")
	for i := 7; i < 30; i++ {
		w.untag(i, "db")
		w.hear(answering...)
		w.confirm()
	}
	w.changeMaster()
	if got := summarize(w.listDana()); got != describeUnreachable(4) || len(w.S.Revocations.Partial) > 8 {
		t.Errorf("%d records, and the list is %q", len(w.S.Revocations.Partial), got)
	}
}

// TestG4ListsExactlyTheNodesThatHadTheKey compares the list with what the maps since each node's
// last confirmation gave.
func TestG4ListsExactlyTheNodesThatHadTheKey(t *testing.T) {
	start := newScopedWorld(t)
	rapid.Check(t, func(t *rapid.T) {
		lab := *start.Lab
		lab.TB = t
		w, had := &world{&lab, map[cluster.NodeID]Node{}}, map[int]bool{4: true, 5: true}
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			node, tag := rapid.IntRange(4, 6).Draw(t, "node"), rapid.SampledFrom([]string{"db", "web"}).Draw(t, "tag")
			switch step := rapid.IntRange(0, 5).Draw(t, "step"); {
			case step == 0 && w.S.Admin("dana") != nil:
				w.take("dana")
			case step == 1:
				w.scopeDana()
			case step == 2:
				w.scopeDana(tag)
			case step == 3 && slices.Contains(w.S.Node(statetest.ID(node)).Tags, tag):
				w.untag(node, tag)
			case step == 3:
				w.tag(node, tag)
			default:
				w.hear(node)
				w.confirm()
				had[node] = false
			}
			var want []int
			for _, i := range everybody {
				has := w.S.GivesKey(statetest.ID(i), makeFingerprint("dana"))
				if had[i] = had[i] || has; had[i] && !has {
					want = append(want, i)
				}
			}
			clear(w.heard)
			if got := summarize(w.listDana()); got != describeUnreachable(want...) {
				t.Fatalf("got %q, want nodes %v", got, want)
			}
		}
	})
}

// A node outside the scope that was found to accept the key is judged like one that had it: a report
// that no longer holds leaves its state unknown.
func TestOutdatedReportFromOutsideTheScope(t *testing.T) {
	w := newScopedWorld(t)
	w.take("dana")
	w.hear(1, 2, 3, 4, 5)
	w.report(6, reportConnections(rpc.SSHConnection{Key: makeFingerprint("dana")}))
	w.confirm()
	w.wantList(t, "while the report holds", "dana connection node6 not-enforced open")
	w.edit(6, func(n *Node) { n.Ack.Durable = false })
	w.silence(6)
	w.wantList(t, "when the node may have restarted", "dana ssh-key node6 unknown open")
}
