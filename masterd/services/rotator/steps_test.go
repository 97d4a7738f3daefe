package rotator

import (
	"context"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestRootThatALossOvertakesIsReplaced: a job removes a candidate between the plan of a root and its
// commit, so raft may still send the key to that node.
func TestRootThatALossOvertakesIsReplaced(t *testing.T) {
	for name, level := range levels {
		w, removed := newWorld(t, level, "b.service"), statetest.ID(3)
		w.demote(statetest.ID(2))
		var overheard cluster.Digest
		_, _ = w.driver.Advance(t.Context(), rotation.Order{}, func(_ context.Context, _ rotation.Change, command state.AuthoritiesChange) error {
			w.lab.Do(state.KindNodeRemove, state.NodeRemove{Node: removed})
			delete(w.machines, removed)
			overheard = cluster.DigestOf(command.New[0].Cert)
			w.lab.Try(state.KindAuthorities, command) // it may be refused
			return nil
		})
		if left := w.settle(0); len(left) > 0 {
			t.Fatalf("%s: %v", name, left)
		}
		if listRoots(w.lab.S.Grants.Authority("a"))[0] == overheard {
			t.Errorf("%s: the removed candidate knows the key that issues", name)
		}
	}
}
