package access

import (
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestG4ScopedAccessOnANode: node 4 has left dana's scope, and bob, who had no scope, is removed.
func TestG4ScopedAccessOnANode(t *testing.T) {
	otherKeys := rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}}
	for name, c := range map[string]struct {
		node   int
		report rpc.AccessReport
		want   string
	}{
		"line":                   {4, reportLine(rpc.RootKey{Key: makeKey("dana")}), "dana ssh-key node4 unmanaged-line open"},
		"unidentified":           {4, reportConnections(rpc.SSHConnection{PID: 7}), "dana connection node4 unidentified open"},
		"incomplete":             {4, rpc.AccessReport{RootKeys: rpc.RootKeysReply{Problems: []string{"unreadable"}}}, "dana ssh-key node4 unknown open"},
		"other source":           {4, otherKeys, "dana ssh-key  other-source waiting"},
		"other source elsewhere": {5, otherKeys, ""},
		"bob's line":             {4, reportLine(rpc.RootKey{Key: makeKey("bob")}), ""},
	} {
		w := newScopedWorld(t)
		w.report(c.node, c.report)
		w.take("bob")
		w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{MasterCapable: new(true)}, Unmark: true})
		w.untag(5, "db")
		w.report(c.node, c.report)
		w.hear(1, 2, 3, 6, 9-c.node)
		n := w.S.Node(statetest.ID(4))
		if got := summarize(ListScopedAccess(w.observe(), n)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if !HasLeftScope(w.S, n) || HasLeftScope(w.S, w.S.Node(statetest.ID(6))) {
			t.Errorf("%s: node 4 has left a scope, and node 6 has not", name)
		}
		if c.report.RootKeys.OtherKeys {
			if w.dismissAll(); len(ListScopedAccess(w.observe(), n)) > 0 {
				t.Errorf("%s: a dismissed entry counts", name)
			}
		}
	}
}
