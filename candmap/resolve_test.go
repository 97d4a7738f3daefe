package candmap_test

import (
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// TestFind: a node is found by what people call it, unless two are meant.
func TestFind(t *testing.T) {
	twin := ct.RosterNode(3)
	twin.Name = "node1.example.org"
	roster, err := ct.BuildRoster([]candmap.RosterNode{ct.RosterNode(1), ct.RosterNode(2), twin}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, ref := range []string{"node2.example.com", "node2", "NODE2", ct.Addr(2).String(), ct.NodeID(2).String()} {
		if n, err := candmap.ResolveNode(roster, ref); err != nil || n.UUID != ct.NodeID(2) {
			t.Errorf("%s: %v, %v", ref, n, err)
		}
	}
	for ref, want := range map[string]cluster.Code{"node1": cluster.CodeConflict, "node9": cluster.CodeNotFound, "": cluster.CodeNotFound} {
		if _, err := candmap.ResolveNode(roster, ref); cluster.CodeOf(err) != want {
			t.Errorf("%q: %v, want %s", ref, err, want)
		}
	}
}
