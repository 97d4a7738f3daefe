package leader

import (
	"context"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// fixedState gives the same answer about the state of every node.
type fixedState struct {
	Nodes
	state rpc.NodeState
	err   error
}

func (f fixedState) State(context.Context, cluster.NodeID) (rpc.NodeState, error) {
	return f.state, f.err
}

func TestG5OnlyNodeWithoutKeysCountsAsErased(t *testing.T) {
	for name, c := range map[string]struct {
		edit   func(*fixedState)
		erased bool
	}{
		"nothing left":       {func(*fixedState) {}, true},
		"the master's keys":  {func(f *fixedState) { f.state.MasterKeys = true }, false},
		"a locked masterd":   {func(f *fixedState) { f.state.MasterdLocked = true }, false},
		"a key file":         {func(f *fixedState) { f.state.KeyFiles = []string{"id"} }, false},
		"an unpublished map": {func(f *fixedState) { f.state.Version.Version++ }, false},
		"no answer":          {func(f *fixedState) { f.err = context.DeadlineExceeded }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			l, n := newReign(t, lab).l, lab.S.Node(statetest.ID(2))
			at := l.getPublishedMap().At()
			nodes := fixedState{Nodes: l.cfg.Nodes, state: rpc.NodeState{Version: at}}
			c.edit(&nodes)
			l.cfg.Nodes = nodes
			l.askErased(t.Context(), n)
			if erased := !l.observeNode(n, at).Erased.IsZero(); erased != c.erased {
				t.Errorf("%s: the node counts as erased: %t, want %t", name, erased, c.erased)
			}
		})
	}
}

// The list of remaining access must learn that a node has the map but could not apply it.
func TestG4AnswerIsNotEnforcement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 1, 120)
		l, id := newReign(t, lab).l, statetest.ID(2)
		for _, faults := range []fault.List{nil, fault.MakeList(fault.NotApplied, "read-only file system")} {
			l.push.contacts.noteAnswer(id, rpc.MapAck{Enforced: true, Version: lab.S.Head().Version, Faults: faults}, l.now(), 0)
			if got := l.observeAccess().Nodes[id]; !got.Answers || got.Enforces != (faults == nil) {
				t.Errorf("with the faults %v, the node answers: %t, and enforces the map: %t", faults, got.Answers, got.Enforces)
			}
		}
	})
}

// A node whose masterd is frozen has not confirmed the map, but its sshd refuses the revoked keys.
func TestFrozenMasterdLeavesNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 1, 120)
		l, id := newReign(t, lab).l, statetest.ID(2)
		ack := rpc.MapAck{Version: lab.S.Head().Version, Durable: true, OnlyMasterdLags: true, Faults: fault.MakeList(fault.NotApplied, "no answer")}
		l.push.contacts.noteAnswer(id, ack, l.now(), 0)
		if got := l.observeAccess().Nodes[id]; !got.Enforces || got.Problem != "" {
			t.Errorf("the list takes the node for %+v", got)
		}
		s := worker{l: l}.summarizeOutcome(Outcome{missed: []cluster.NodeID{id}})
		if s.HasConfirmed(id) || len(s.PeopleUntil) > 0 || s.Unreachable[0].SSHUntil.After(l.now()) {
			t.Errorf("a job is told %+v", s)
		}
	})
}
