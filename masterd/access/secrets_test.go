package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestKnownRoots: only an exposed rotation has an entry. It keeps its ID through the phases, and gets
// another by a further demotion.
func TestKnownRoots(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	rotations := []grants.Rotation{{Authority: "aged"}, {Authority: "etcd", Phase: grants.PhaseTrust, Since: w.Now, Exposed: true, Command: "the command"}}
	for i := range 1000 {
		rotations[1].Awaited = append(rotations[1].Awaited, grants.Awaited{Node: statetest.Name(i/2 + 1), Unit: "etcd.service", Reason: "a node's text"})
	}
	readEntry := func() (id, line string) {
		in := w.observe()
		in.Rotations = rotations
		list := ListKnownRoots(in)
		if len(list) != 1 || list.IsPending() || !slices.Contains(listIDs(in), list[0].ID) {
			t.Fatalf("%v", list)
		}
		return list[0].ID, list[0].String()
	}
	first, line := readEntry()
	if !strings.Contains(line, "root: etcd.service on node1.lab.test, node2.lab.test, node3.lab.test, and 497 more. To close it: ") || !strings.HasSuffix(line, "the command") {
		t.Error(line)
	}
	rotations[1].Phase = grants.PhaseDrop
	w.renewKey(2, 5)
	if id, _ := readEntry(); id != first {
		t.Error("a phase or a renewal changes the ID")
	}
	w.setFlags(2, state.FlagPatch{MasterCandidate: new(false)})
	if id, _ := readEntry(); id == first {
		t.Error("a dismissal would also cover the next demotion")
	}
}

func listIDs(in Input) (ids []string) {
	for _, e := range ListRemaining(in) {
		ids = append(ids, e.ID)
	}
	return ids
}
