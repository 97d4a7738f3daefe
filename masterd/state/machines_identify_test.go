package state_test

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestOnlyAReplacedMachineHasItsOwnID(t *testing.T) {
	node := statetest.ID(2)
	former := state.Installation{Node: node, Incarnation: 1}
	own := remaining.DeriveMachineID(node, 1)

	for name, c := range map[string]struct {
		edit func(*state.State)
		want cluster.NodeID
	}{
		"added again on the same machine": {func(*state.State) {}, node},
		"with a tombstone":                {func(s *state.State) { s.Removed = []state.Tombstone{{UUID: own}} }, own},
		"with a record":                   {func(s *state.State) { s.Revocations.Machines = []state.RemovedMachine{{Node: own}} }, own},
	} {
		s := state.New()
		s.Nodes[node] = &state.Node{UUID: node, Incarnation: 2}
		c.edit(s)

		if id, isReplaced := former.Locate(s); id != c.want || isReplaced != (c.want == own) {
			t.Errorf("%s: got %s, %t for the former machine, want %s", name, id, isReplaced, c.want)
		}
		if id, isReplaced := (state.Installation{Node: node, Incarnation: 2}).Locate(s); id != node || isReplaced {
			t.Errorf("%s: got %s, %t for the present machine, want the node's UUID", name, id, isReplaced)
		}
	}

	if !former.HasID(node) || !former.HasID(own) || former.HasID(remaining.DeriveMachineID(node, 2)) {
		t.Error("HasID must accept the node's UUID and the ID of this incarnation, and no other")
	}
}
