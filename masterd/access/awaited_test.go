package access

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestAwaitedEntries: each case leaves entries about bob on node 4. Every command takes one second.
func TestAwaitedEntries(t *testing.T) {
	remove := func(w *world) { w.take("bob") }
	pass := func(d time.Duration) func(*world) { return func(w *world) { w.Now = w.Now.Add(d) } }
	editNode := func(change func(*Node)) func(*world) { return func(w *world) { w.edit(4, change) } }
	acknowledge := func(w *world) { w.edit(4, func(n *Node) { n.Ack.Version = w.S.Head().Version }) }
	report := func(r rpc.AccessReport) func(*world) { return func(w *world) { w.report(4, r) } }
	addPeople := func(names ...string) func(*world) {
		return func(w *world) {
			for _, name := range names {
				w.give(name)
			}
		}
	}
	replaceKey := func(w *world) {
		w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("second key of bob")} })
	}
	narrow := func(w *world) {
		w.give("bob", func(a *state.Admin) { a.From = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} })
	}
	endInAMinute := func(w *world) {
		w.give("bob", func(a *state.Admin) { a.Until = w.Now.Add(time.Minute) })
		w.hear(4)
	}
	setOffline := func(w *world) { w.setFlags(4, state.FlagPatch{Offline: new(true)}) }
	connection := reportConnections(rpc.SSHConnection{PID: 7, Key: makeFingerprint("bob")})
	incomplete := rpc.AccessReport{RootKeys: rpc.RootKeysReply{Problems: []string{"a file cannot be read"}}}

	type steps = []func(*world)
	for name, tc := range map[string]struct {
		steps steps
		want  bool
	}{
		"unconfirmed":                  {steps{remove}, true},
		"just in time":                 {steps{remove, pass(5*time.Second - time.Millisecond)}, true},
		"overdue":                      {steps{remove, pass(5 * time.Second)}, false},
		"dated in the future":          {steps{remove, pass(-time.Millisecond)}, false},
		"a later change":               {steps{remove, addPeople("a")}, true},
		"overdue among changes":        {steps{remove, addPeople("a", "b", "c", "d", "e")}, false},
		"two recent revocations":       {steps{replaceKey, remove}, true},
		"merged with an overdue one":   {steps{replaceKey, pass(time.Minute), remove}, false},
		"a faulty node":                {steps{remove, editNode(func(n *Node) { n.IsFaultless = false })}, false},
		"an offline node":              {steps{setOffline, remove}, false},
		"unreported":                   {steps{remove, acknowledge}, true},
		"report overdue among changes": {steps{remove, addPeople("a", "b", "c", "d", "e"), acknowledge}, false},
		"the report has failed":        {steps{remove, acknowledge, editNode(func(n *Node) { n.ReportError = "no" })}, false},
		"an incomplete report":         {steps{remove, report(incomplete)}, false},
		"logged in before the removal": {steps{report(connection), remove}, true},
		"logged in after the removal":  {steps{remove, report(connection)}, false},
		"a hand-written line":          {steps{remove, report(reportLine(rpc.RootKey{Key: makeKey("bob")}))}, false},
		"narrowed":                     {steps{narrow, addPeople("a")}, true},
		"narrowed and unreported":      {steps{narrow, acknowledge}, true},
		"narrowed and overdue":         {steps{narrow, addPeople("a", "b", "c", "d", "e")}, false},
		"the end has just passed":      {steps{endInAMinute, pass(time.Minute + 3*time.Second)}, true},
		"the end is overdue":           {steps{endInAMinute, pass(time.Minute + 4*time.Second)}, false},
	} {
		w := newWorld(t, cluster.FeatureLevel)
		w.edit(4, func(n *Node) { n.IsFaultless = true })
		for _, step := range tc.steps {
			step(w)
		}

		list := slices.DeleteFunc(w.list(), func(e remaining.Entry) bool { return e.Node != statetest.Name(4) })
		if len(list) == 0 {
			t.Errorf("%s: there is no entry", name)
		}
		for _, e := range list {
			if e.IsAwaited != tc.want {
				t.Errorf("%s: awaited is %t, want %t: %s", name, e.IsAwaited, tc.want, e)
			}
		}
	}
}

func TestNewLockIsAwaitedUnlessTheCandidateIsLocked(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.Do(state.KindLock, state.LockChange{On: new(true)})
	w.take("bob")
	w.edit(2, func(n *Node) { n.IsFaultless = true })
	w.edit(3, func(n *Node) { n.IsFaultless, n.Ack.MasterdLocked = true, true })

	listAwaited := func() (nodes []cluster.Name) {
		for _, e := range w.list() {
			if e.Reason == remaining.OldLock && e.IsAwaited {
				nodes = append(nodes, e.Node)
			}
		}
		return nodes
	}
	if got := listAwaited(); !slices.Equal(got, []cluster.Name{statetest.Name(2)}) {
		t.Errorf("a new lock is awaited from %v, want only node 2", got)
	}

	w.Now = w.Now.Add(5 * time.Second)
	if got := listAwaited(); got != nil {
		t.Errorf("after five seconds, a new lock is still awaited from %v", got)
	}
}
