package verify

import (
	"context"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// RefreshRemaining implements access.Lister. Every node without an error follows the newest map.
func (f *field) RefreshRemaining(context.Context) remaining.List { return f.Remaining() }

// Remaining implements access.Lister.
func (f *field) Remaining() remaining.List {
	s := f.lab.S
	in := access.Input{State: s, Revocations: s.ListRevocations(), Nodes: map[cluster.NodeID]access.Node{}, Now: f.lab.Now}
	for id := range s.Nodes {
		if f.errs[id] == nil {
			n := access.Node{Ack: rpc.MapAck{Version: s.Head().Version, Durable: true}, Enforces: true, Answers: true}
			if f.lockErrs[id] == nil {
				n.Generation = s.Lock.Generation
			}
			n.Report = access.NewReport(n, rpc.AccessReport{Version: n.Ack.Version, RootKeys: rpc.RootKeysReply{Keys: f.rootKeys[id], OtherKeys: f.otherKeys}}, in.Now)
			in.Nodes[id] = n
		}
	}
	return access.ListRemaining(in)
}

// DescribeSearch implements access.Lister.
func (f *field) DescribeSearch([]string) finding.List { return nil }

// PreviewRemaining implements access.Lister.
func (f *field) PreviewRemaining(context.Context, *state.State) remaining.List { return nil }

func TestRemainingAccess(t *testing.T) {
	const bob = "ECLUSTERCFG:administrator:bob:ssh-key of person bob may still work on "
	for name, c := range map[string]struct {
		edit func(f *field)
		ok   bool
		want string
	}{
		"closed":  {func(*field) {}, true, ""},
		"offline": {func(f *field) { f.errs[statetest.ID(5)] = context.DeadlineExceeded }, true, "WARNING:" + bob + "node5.lab.test: the node is set offline"},
		"a line": {func(f *field) {
			f.rootKeys = map[cluster.NodeID][]rpc.RootKey{statetest.ID(4): {{Key: statetest.SSHKey(1, "bob")}}}
		}, false, "ERROR:" + bob + "node4.lab.test"},
		"a denial": {func(f *field) { f.at(4).Denied = []rpc.Denial{{Name: "bob"}} }, true, "WARNING:ENODESSH:node:node4.lab.test:it has refused the SSH keys of bob"},
	} {
		f := newField(t)
		f.admit("bob", func(*state.Admin) {})
		f.lab.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
		f.publish()
		c.edit(f)
		ok, got := f.run()
		if ok != c.ok || len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: verdict %t, %q", name, ok, got)
		}
		if len(f.report.Remaining) != len(f.Remaining()) {
			t.Errorf("%s: the report has the list %v", name, f.report.Remaining)
		}
	}
}

func TestKeysCommandIsOneCause(t *testing.T) {
	f := newField(t)
	for _, name := range []string{"bob", "carol", "dana"} {
		f.admit(name, func(*state.Admin) {})
		f.lab.Do(state.KindAdmin, state.AdminChange{Name: name})
	}
	f.publish()
	f.otherKeys = true
	if _, rows := f.run(); len(rows) != 3 || !strings.HasPrefix(f.lines[len(f.lines)-1], "  No errors, 1 warning. ") {
		t.Errorf("%q", f.lines)
	}
}

// Verify does not report a key again that the list has. That must not hide the key on another node.
func TestListedKeyConcernsOneNode(t *testing.T) {
	key := statetest.SSHKey(1, "revoked")
	c := &check{remaining: remaining.List{
		{Node: statetest.Name(3), Reason: remaining.NotEnforced, Credential: remaining.SSHKey, Keys: []string{key.Fingerprint()}},
	}}
	for node, want := range map[cluster.Name]bool{statetest.Name(3): true, statetest.Name(4): false} {
		if got := c.isKeyListed(&state.Node{Name: node}, key); got != want {
			t.Errorf("the key is listed for %s: %t, want %t", node, got, want)
		}
	}
}
