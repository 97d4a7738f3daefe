package access

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func (w *world) setReach(reach cluster.SSHReach) {
	if w.S.HeadMap().SSHReach != reach {
		w.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: &reach}})
	}
}

// TestCandidateKeyOnRemovedMachine removes node4, and then demotes node3. Its key is listed only if
// node4's last map may have given it access.
func TestCandidateKeyOnRemovedMachine(t *testing.T) {
	const none, candidates = cluster.ReachNone, cluster.ReachCandidates
	for name, c := range map[string]struct {
		level                 int
		atRemoval, atDemotion cluster.SSHReach
		missesChange          bool // node4 does not confirm the map with atRemoval
		wantListed            bool
	}{
		"candidates log in":              {9, candidates, candidates, false, true},
		"no node logs in":                {9, none, none, false, false},
		"logins begin after the removal": {9, none, candidates, false, false},
		"logins end after the removal":   {9, candidates, none, false, true},
		"the machine misses their end":   {9, none, none, true, true},
		"level 8 stores what 0.4.0 does": {8, none, none, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.level)
			w.setReach(c.atRemoval)
			w.hear(1, 2, 3)
			if !c.missesChange {
				w.hear(4)
			}
			w.confirm()
			w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
			w.setReach(c.atDemotion)
			w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
			w.changeMaster()
			w.hear(1, 2, 3)
			isListed := slices.ContainsFunc(w.list(), func(e remaining.Entry) bool {
				return e.Reason == remaining.RemovedMachine && e.Holder.Name == string(statetest.Name(3))
			})
			if isListed != c.wantListed {
				t.Errorf("the list is %q; want node3 in it: %t", summarize(w.list()), c.wantListed)
			}
		})
	}
}

// TestRemovedMachineWithoutKeys: it has no entry, but a recovery needs the record of its addresses.
func TestRemovedMachineWithoutKeys(t *testing.T) {
	w := newWorld(t, 9)
	w.setReach(cluster.ReachNone)
	w.take("alice")
	w.take("bob")
	w.hear(1, 2, 3, 4)
	w.confirm()
	w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
	w.changeMaster()
	w.hear(1, 2, 3)
	if m := w.S.Revocations.Machines; len(m) != 1 || len(m[0].Keys) != 0 || len(m[0].Addresses) == 0 {
		t.Errorf("the records are %+v", m)
	}
	if got := summarize(w.list()); got != "" {
		t.Errorf("the list is %q", got)
	}
}
