package state_test

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// TestAdviceFitsTheState: the commands in a refusal's hint work in the state that caused it.
func TestAdviceFitsTheState(t *testing.T) {
	master, member := &state.Node{UUID: cluster.NodeID{1}, Name: "node1"}, &state.Node{UUID: cluster.NodeID{2}, Name: "node2"}
	const isMember = "node2 is in the cluster, so another machine needs a token for another name: gnt-node add NAME. " +
		"Only if this machine replaces node2: gnt-node add --readd node2"
	s := state.New()
	s.Master = master.UUID
	s.Nodes = map[cluster.NodeID]*state.Node{master.UUID: master, member.UUID: member}
	for _, c := range []struct {
		code             cluster.Code
		node             cluster.NodeID
		name             cluster.Name
		hint, wantedHint string
	}{
		{cluster.CodeTokenUsed, member.UUID, "node2", "gnt-node remove node2. Otherwise: gnt-node add node2", isMember + ". If you did not use the token, somebody else has it: gnt-node remove node2"},
		{cluster.CodeTokenUsed, cluster.NodeID{3}, "node3", "gnt-node remove node3. Otherwise: gnt-node add node3", "Make a new one on the master: gnt-node add node3"},
		{cluster.CodeTokenUsed, master.UUID, "node1", "gnt-node add node1", "node1 is the master. To make a machine another node, create a token for another name: gnt-node add NAME"},
		{cluster.CodeTokenExpired, member.UUID, "node2", "gnt-node add node2", isMember},
		{cluster.CodeTokenExpired, cluster.NodeID{3}, "node3", "gnt-node add node3", "gnt-node add node3"},
		{cluster.CodeConflict, member.UUID, "node2", "try again", "try again"},
	} {
		err := s.Advise(pki.Record{Node: c.node, Name: c.name}, cluster.Errorf(c.code, "refused").WithHint("%s", c.hint))
		if got := cluster.HintOf(err); got != c.wantedHint || cluster.CodeOf(err) != c.code {
			t.Errorf("%s of %s: got %q, want %q", c.code, c.name, got, c.wantedHint)
		}
	}
}
