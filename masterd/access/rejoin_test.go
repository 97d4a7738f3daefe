package access

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestEntryFollowsMachine: node 4 has missed bob's removal. Only its own report takes bob off the
// list, and no change of its membership does.
func TestEntryFollowsMachine(t *testing.T) {
	remove := func(w *world) {
		w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
		delete(w.heard, statetest.ID(4))
		w.hear(1, 2, 3)
		w.confirm()
	}
	rejoin := func(w *world) {
		remove(w)
		w.rejoinLastNode()
	}
	for name, c := range map[string]struct {
		then func(*world)
		want string
	}{
		"removed after the key expired": {func(w *world) { w.Now = w.Now.Add(31 * day); remove(w) }, "bob ssh-key node4 removed-machine listed ends"},
		"joins again":                   {rejoin, "bob ssh-key node4 unknown open"},
		"joins again, new master":       {func(w *world) { rejoin(w); w.confirm(); w.changeMaster() }, "bob ssh-key node4 unknown open"},
		"joins again with a connection": {func(w *world) { rejoin(w); w.report(5, reportConnections(rpc.SSHConnection{PID: 70})) }, "bob connection node4 unidentified open"},
		"joins again and confirms":      {func(w *world) { rejoin(w); w.hear(5); w.confirm(); w.changeMaster() }, ""},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.take("bob")
		w.hear(1, 2, 3)
		w.confirm()
		c.then(w)
		if got := summarize(w.list().SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "bob"})); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// rejoinLastNode lets the machine that was node 4 join with the UUID of node 5.
func (w *world) rejoinLastNode() {
	record, n := w.Record(4), statetest.Node(4)
	record.Node, n.Node, n.Record = statetest.ID(5), statetest.ID(5), record.ID
	n.Server, n.Identity = statetest.Node(5).Server, statetest.Node(5).Identity
	n.ServerCert, n.IdentityCert = statetest.Node(5).ServerCert, statetest.Node(5).IdentityCert
	w.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: record})
	w.Do(state.KindNodeAdmit, n)
}
