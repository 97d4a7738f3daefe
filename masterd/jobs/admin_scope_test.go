package jobs

import (
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestFirstScope: the job and its dry run name the excluded node, and the line that defeats the scope.
func TestFirstScope(t *testing.T) {
	w := newWorld(t, 4, 1)
	w.lab.Isolate(2, "db")
	w.do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), AddTags: []string{"db"}})
	w.do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{Offline: new(true)}})
	key := personalKey(t)
	w.at(2).foreign = []rpc.RootKey{{Key: key, File: "/inside", Line: 1}}
	w.at(3).foreign = []rpc.RootKey{{Key: key, File: "/outside", Line: 1}}
	add := `"new":true,"on":["tag:db"],"ssh":` + keyJSON(t, key)
	for _, op := range []string{add + `,"dry_run":true`, add} {
		j := w.finish(w.submit(admin("dana", op)))
		said := logOf(j) + string(j.OpResult[0])
		for _, want := range []string{"--master-capable=no node3.lab.test", "person dana: node node3.lab.test: the scope does not hold", `\"excluded_count\":1`} {
			if !strings.Contains(said, want) || strings.Contains(said, "/inside") {
				t.Errorf("want %q:\n%s", want, said)
			}
		}
	}
	j := w.finish(w.submit(admin("dana", `"until":"2199-01-01T00:00:00Z"`)))
	if j.Status != state.JobSuccess || strings.Contains(logOf(j), "may not hold on an offline node") {
		t.Errorf("node4 is outside the scope: %s\n%s", j.Error, logOf(j))
	}
}
