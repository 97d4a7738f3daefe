package verify

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// BenchmarkGossip compares what 1000 nodes say about each other.
func BenchmarkGossip(b *testing.B) {
	c := &check{s: state.New(), answers: map[cluster.NodeID]rpc.NodeState{}, out: func(line string) { b.Error(line) }}
	found := map[cluster.NodeID]rpc.NodeFacts{}
	for i := range 1000 {
		id := statetest.ID(i + 1)
		c.s.Nodes[id] = &state.Node{UUID: id, Name: statetest.Name(i + 1), Joined: true}
		c.answers[id] = rpc.NodeState{}
		found[id] = rpc.NodeFacts{}
	}
	for b.Loop() {
		c.checkGossip(found)
		c.writePending()
	}
}
