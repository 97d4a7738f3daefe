package access

import (
	"net/netip"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// limitBob lets bob log in from these networks; none: from anywhere.
func (w *world) limitBob(networks ...string) {
	w.give("bob", func(a *state.Admin) {
		for _, n := range networks {
			a.From = append(a.From, netip.MustParsePrefix(n))
		}
	})
}

func (w *world) listBob() remaining.List {
	return w.list().SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "bob"})
}

// TestG4NarrowedPlaces: node 4 misses the map that limits bob's logins.
func TestG4NarrowedPlaces(t *testing.T) {
	const open = "bob ssh-key node4 unreachable open ends"
	for name, c := range map[string]struct {
		then func(*world)
		want string
	}{
		"silent":         {func(*world) {}, open},
		"offline":        {func(w *world) { w.setFlags(4, state.FlagPatch{Offline: new(true)}) }, "bob ssh-key node4 offline waiting ends"},
		"new master":     {func(w *world) { w.confirm(); w.changeMaster() }, open},
		"confirmed":      {func(w *world) { w.hear(4); w.confirm(); w.changeMaster() }, ""},
		"lifted":         {func(w *world) { w.limitBob() }, ""},
		"partly lifted":  {func(w *world) { w.limitBob("10.0.0.0/7") }, open},
		"lifts a second": {func(w *world) { w.limitBob("10.0.0.0/9"); w.limitBob("10.0.0.0/8"); w.hear(1, 2, 3) }, open},
		"expired":        {func(w *world) { w.Now = w.Now.Add(31 * day) }, "bob connection node4 unreachable open"},
		"removed":        {func(w *world) { w.take("bob"); w.hear(1, 2, 3) }, open},
		"removed and added": {func(w *world) {
			w.take("bob")
			w.limitBob("10.0.0.0/8")
			w.hear(1, 2, 3)
		}, open},
	} {
		for _, level := range []int{state.LevelVerbatim, state.LevelKeyLimits} {
			w := newWorld(t, level)
			w.limitBob("10.0.0.0/8")
			w.silence(4)
			w.hear(1, 2, 3)
			c.then(w)
			if got := summarize(w.listBob()); got != c.want {
				t.Errorf("%s, level %d: got %q, want %q", name, level, got, c.want)
			}
		}
	}
}

// TestG4NarrowedPlacesBelowLevel: the master finds the limit in the maps.
func TestG4NarrowedPlacesBelowLevel(t *testing.T) {
	w := newWorld(t, state.LevelVerbatim-1)
	w.limitBob("10.0.0.0/8")
	w.hear(1, 2, 3)
	if list := w.listBob(); summarize(list) != "bob ssh-key node4 unreachable open ends" || !strings.Contains(list[0].Detail, "--from") {
		t.Errorf("%+v", list)
	}
}

// TestG4OtherKeySources: one entry for each person names the nodes. It keeps no node from
// completing the revocation, and root can dismiss it.
func TestG4OtherKeySources(t *testing.T) {
	w := newWorld(t, state.LevelVerbatim)
	hear := func() {
		w.hear(1, 2)
		for _, i := range []int{3, 4} {
			w.report(i, rpc.AccessReport{RootKeys: rpc.RootKeysReply{Sources: []string{"a command"}, OtherKeys: true}})
		}
	}
	hear()
	if list := w.list(); len(list) > 0 {
		t.Errorf("without a revocation: %+v", list)
	}
	w.take("bob")
	hear()
	w.confirm()
	list := w.listBob()
	if summarize(list) != "bob ssh-key  other-source waiting" || !strings.Contains(list[0].Detail, "node3.lab.test, node4.lab.test") {
		t.Fatalf("%+v", list)
	}
	w.dismissAll()
	if w.changeMaster(); len(w.list()) > 0 {
		t.Errorf("after a change of master: %+v", w.list())
	}
	if hear(); len(w.list()) > 0 {
		t.Errorf("after the dismissal: %+v", w.list())
	}
}
