package restarts

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const etcd = "etcd.service"

// world has five nodes. Nodes 1 to 3 restart etcd, through two grants; node 4 reloads it.
type world struct {
	*statetest.Lab
	seen map[cluster.NodeID]Status
}

var (
	done    = Status{State: rpc.ServiceActive}
	stopped = Status{State: rpc.ServiceStopped}
)

func makeDue(since int64) Status {
	return Status{State: rpc.ServiceActive, Due: true, Restart: true, Pending: true, Since: since}
}

func newWorld(t *testing.T) *world {
	w := &world{statetest.New(t), map[cluster.NodeID]Status{}}
	for i := 2; i <= 5; i++ {
		w.Add(i)
	}
	w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	w.Do(state.KindGrants, state.GrantsChange{Text: "text", Was: cluster.DigestOf(nil), Config: grants.Config{Grants: []grants.Grant{
		{Name: "a", To: []string{"tag:a"}, Secret: "s", Restart: etcd},
		{Name: "b", To: []string{"tag:b"}, Secret: "s", Restart: etcd},
		{Name: "c", To: []string{"tag:c"}, Secret: "s", Reload: etcd},
	}}})
	for i, tag := range []string{"a", "a", "b", "c"} {
		w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i + 1), AddTags: []string{tag}})
		w.set(i+1, makeDue(1))
	}
	w.set(4, done)
	return w
}

func (w *world) set(i int, s Status) { w.seen[statetest.ID(i)] = s }

func (w *world) observe() Situation {
	return Situation{State: w.S, Unit: etcd, Seen: w.seen, Now: w.Now}
}

// ask decides and commits as the master does.
func (w *world) ask(r Request) rpc.RestartTurnReply {
	reply := w.observe().Decide(r)
	if reply.Granted {
		w.Do(state.KindRestartPermit, w.observe().PlanPermit(r.Node))
	}
	return reply
}

func (w *world) take(i int) {
	w.TB.Helper()
	if reply := w.ask(Request{Node: statetest.ID(i)}); !reply.Granted {
		w.TB.Fatalf("node %d: %+v", i, reply)
	}
}

func (w *world) allow() {
	w.Do(state.KindRestartOverride, state.RestartOverrideChange{Unit: etcd, Override: w.observe().PlanOverride()})
}

func (w *world) passLimit() { w.Now = w.Now.Add(PermitLimit) }

func (w *world) untag(i int) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), DelTags: []string{"a"}})
}

func (w *world) setOffline(i int) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{Offline: new(true)}})
}

func (w *world) setOnline(i int) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{Offline: new(false)}})
}

func summarize(r rpc.RestartTurnReply) string {
	switch {
	case r.Granted:
		return "granted"
	case r.Blocked:
		return "blocked"
	}
	return "waits"
}

// TestDecide: what node 3 is told, without and with urgency.
func TestDecide(t *testing.T) {
	reloading := Status{State: rpc.ServiceActive, Due: true, Since: 1}
	for name, c := range map[string]struct {
		run  func(w *world)
		want string
	}{
		"all active":                 {func(*world) {}, "granted granted"},
		"down elsewhere":             {func(w *world) { w.set(2, stopped) }, "blocked granted"},
		"silent elsewhere":           {func(w *world) { w.set(2, Status{}) }, "blocked granted"},
		"not installed elsewhere":    {func(w *world) { w.set(2, Status{State: rpc.ServiceAbsent}) }, "blocked granted"},
		"down where it reloads":      {func(w *world) { w.set(4, stopped) }, "blocked granted"},
		"down without a grant":       {func(w *world) { w.set(5, stopped) }, "granted granted"},
		"down and offline":           {func(w *world) { w.set(2, stopped); w.setOffline(2) }, "blocked granted"},
		"up and offline":             {func(w *world) { w.setOffline(2) }, "blocked granted"},
		"offline without a grant":    {func(w *world) { w.setOffline(5) }, "granted granted"},
		"offline and untagged":       {func(w *world) { w.setOffline(2); w.untag(2) }, "granted granted"},
		"offline, allowed earlier":   {func(w *world) { w.setOffline(2); w.allow(); w.set(3, makeDue(2)) }, "granted granted"},
		"offline once more":          {func(w *world) { w.setOffline(2); w.allow(); w.setOnline(2); w.setOffline(2); w.set(3, makeDue(2)) }, "blocked granted"},
		"nowhere up yet":             {func(w *world) { w.set(2, stopped); w.set(3, Status{State: rpc.ServiceStarting}) }, "granted granted"},
		"the caller is not heard":    {func(w *world) { w.set(2, stopped); w.set(3, Status{}) }, "blocked granted"},
		"holder has not begun":       {func(w *world) { w.take(2) }, "waits waits"},
		"holder shows a reload":      {func(w *world) { w.take(2); w.set(2, reloading) }, "waits waits"},
		"holder starts":              {func(w *world) { w.take(2); w.set(2, Status{State: rpc.ServiceStarting}) }, "waits waits"},
		"holder is due again":        {func(w *world) { w.take(2); w.set(2, makeDue(2)) }, "granted granted"},
		"holder was not heard":       {func(w *world) { w.set(2, Status{}); w.take(2); w.set(2, makeDue(1)) }, "waits waits"},
		"holder is done":             {func(w *world) { w.take(2); w.set(2, done) }, "granted granted"},
		"holder has died":            {func(w *world) { w.take(2); w.set(2, stopped) }, "blocked granted"},
		"holder is silent":           {func(w *world) { w.take(2); w.set(2, Status{}) }, "blocked blocked"},
		"holder is silent, long":     {func(w *world) { w.take(2); w.set(2, Status{}); w.passLimit() }, "blocked granted"},
		"holder is stuck":            {func(w *world) { w.take(2); w.passLimit() }, "blocked granted"},
		"old holder is due again":    {func(w *world) { w.take(2); w.passLimit(); w.set(2, makeDue(2)) }, "granted granted"},
		"holder lost its grant":      {func(w *world) { w.take(2); w.untag(2) }, "waits waits"},
		"and has stopped":            {func(w *world) { w.take(2); w.untag(2); w.set(2, stopped) }, "granted granted"},
		"holder is offline":          {func(w *world) { w.take(2); w.set(2, Status{}); w.setOffline(2) }, "blocked granted"},
		"holder is offline, allowed": {func(w *world) { w.take(2); w.set(2, Status{}); w.setOffline(2); w.allow() }, "granted granted"},
		"holder is removed":          {func(w *world) { w.take(2); w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)}) }, "granted granted"},
		"holder asks again":          {func(w *world) { w.take(3) }, "granted granted"},
		"and another went down":      {func(w *world) { w.take(3); w.set(2, stopped) }, "blocked granted"},
		"override":                   {func(w *world) { w.set(2, stopped); w.allow() }, "granted granted"},
		"override, one at a time":    {func(w *world) { w.set(2, stopped); w.allow(); w.take(1) }, "waits waits"},
		"override, another dies":     {func(w *world) { w.set(2, stopped); w.allow(); w.take(1); w.set(1, stopped) }, "blocked granted"},
		"override, later restart":    {func(w *world) { w.set(2, stopped); w.allow(); w.set(3, makeDue(2)) }, "blocked granted"},
		"override, not yet due":      {func(w *world) { w.set(2, stopped); w.set(3, done); w.allow(); w.set(3, makeDue(1)) }, "blocked granted"},
		"override, running holder":   {func(w *world) { w.take(1); w.set(2, stopped); w.allow(); w.set(1, stopped) }, "blocked granted"},
		"override, silent holder":    {func(w *world) { w.take(2); w.set(2, Status{}); w.allow() }, "blocked blocked"},
		"override, stuck holder":     {func(w *world) { w.take(2); w.passLimit(); w.allow() }, "granted granted"},
	} {
		w := newWorld(t)
		c.run(w)
		s, node := w.observe(), statetest.ID(3)
		if got := summarize(s.Decide(Request{Node: node})) + " " + summarize(s.Decide(Request{Node: node, Urgent: true})); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestRefusalNamesNodeAndCommand(t *testing.T) {
	w := newWorld(t)
	w.set(2, stopped)
	w.set(4, Status{})
	const want = "the unit is down on node2.lab.test; node4.lab.test does not say whether the unit runs; " +
		"if you accept an outage, on the master: gnt-cluster grants allow-restart etcd.service"
	if got := w.ask(Request{Node: statetest.ID(1)}).Reason; got != want {
		t.Errorf("%q", got)
	}
}

func TestReadStatus(t *testing.T) {
	since := time.UnixMilli(7)
	r := rpc.GrantsReport{
		Services: []rpc.ServiceReport{{Unit: "etcd", State: rpc.ServiceActive}, {Unit: "odd.service", State: "\x1b[2J"}},
		Units:    []rpc.UnitReport{{Unit: etcd, Since: since, Pending: true, Restart: true}},
	}
	unknown := Status{State: rpc.ServiceUnknown}
	for unit, want := range map[string]Status{etcd: makeDue(7), "odd.service": unknown, "other.service": unknown} {
		if got := ReadStatus(&r, unit); got != want {
			t.Errorf("%s: %+v, want %+v", unit, got, want)
		}
	}
}

func TestQueueLimitsTurns(t *testing.T) {
	var q Queue
	node, now, permits := statetest.ID(1), statetest.Epoch, 0
	for end := now.Add(time.Hour); now.Before(end); now = now.Add(100 * time.Millisecond) {
		if !q.IsExhausted(node, now) {
			q.NotePermit(node, now)
			permits++
		}
	}
	if want := sparePermits + int(time.Hour/permitInterval); permits < want-1 || permits > want {
		t.Errorf("%d turns in an hour, want %d", permits, want)
	}
	if q.IsExhausted(statetest.ID(2), now) || q.IsExhausted(node, now.Add(-24*time.Hour)) {
		t.Error("the limit affects another node, or outlasts a clock that was set back")
	}
}

// TestHolderCannotStarveUrgent: a node that asks all the time and never finishes lets no
// certificate of another node expire.
func TestHolderCannotStarveUrgent(t *testing.T) {
	w, q := newWorld(t), new(Queue)
	ask := func(i int, urgent bool) bool {
		return w.ask(q.NoteRequest(w.S.FindRestarts(etcd).Permit, statetest.ID(i), urgent, w.Now)).Granted
	}
	began := w.Now
	for ask(1, true); !ask(2, true); ask(1, true) {
		if w.Now = w.Now.Add(20 * time.Second); w.Now.Sub(began) > 2*PermitLimit+time.Minute {
			t.Fatal("the urgent request still waits")
		}
	}
	if waited := w.Now.Sub(began); waited < PermitLimit {
		t.Errorf("it waited for only %s", waited)
	}
}
