package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func (w *world) markTooOld(i int) { w.edit(i, func(n *Node) { *n = n.MarkTooOld() }) }

func advisesUpgrade(remedies []finding.Remedy, i int) bool {
	return len(remedies) > 0 && remedies[0] == health.AdviseUpgrade(string(statetest.Name(i)))
}

// A node that is too old acknowledges the map and reports nothing, but neither counts until its upgrade.
func TestTooOldNodeConfirmsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		revoke func(*world)
		node   int
		reason remaining.Reason
	}{
		"a removed person": {func(w *world) { w.take("alice") }, 4, remaining.NotEnforced},
		"a demoted node":   {func(w *world) { w.setFlags(2, state.FlagPatch{MasterCandidate: new(false)}) }, 4, remaining.NotEnforced},
		"set offline": {func(w *world) {
			w.setFlags(4, state.FlagPatch{Offline: new(true)})
			w.take("alice")
		}, 4, remaining.Offline},
		"a locked disk": {func(w *world) {
			w.Do(state.KindLock, state.LockChange{On: new(true)})
			w.give("bob", func(a *state.Admin) { a.Recipient = "" })
		}, 3, remaining.OldLock},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, cluster.FeatureLevel)
			listOnNode := func() remaining.List {
				return slices.DeleteFunc(w.list(), func(e remaining.Entry) bool { return e.Node != statetest.Name(c.node) })
			}
			c.revoke(w)
			w.hear(1, 2, 3, 4)
			w.markTooOld(c.node)
			w.confirm()

			list := listOnNode()
			if !list.IsPending() {
				t.Fatalf("got %q, want a pending entry", summarize(list))
			}
			for _, e := range list {
				if e.Reason != c.reason || !strings.Contains(e.Detail, tooOldText) || !advisesUpgrade(e.Remedies, c.node) {
					t.Errorf("got %+v, want the reason %s, the old release as its cause, and an upgrade", e, c.reason)
				}
			}

			w.changeMaster()
			if len(listOnNode()) == 0 {
				t.Error("the state has recorded a confirmation of the node")
			}
			w.hear(1, 2, 3, 4)
			if list := listOnNode(); len(list) > 0 {
				t.Errorf("after the upgrade, got %q, want no entry", summarize(list))
			}
		})
	}
}

// A revocation that a node has completed stays complete, but a node that is too old is not searched.
func TestTooOldNodeIsNotChecked(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.take("alice")
	for i := 1; i <= 4; i++ {
		w.report(i, rpc.AccessReport{Search: &rpc.KeySearch{}})
	}
	w.confirm()
	w.markTooOld(4)

	list, areLasting := DescribeGaps(w.observe())
	isNamed := func(f finding.Finding) bool {
		return slices.Equal(f.Subjects, finding.AboutNode(statetest.Name(4), tooOldText)) && advisesUpgrade(f.Remedies, 4)
	}
	if areLasting || !slices.ContainsFunc(list, isNamed) || len(w.list()) > 0 {
		t.Errorf("got %+v and the list %q, want node 4 as not checked, and no entry", list, summarize(w.list()))
	}
}

func TestTooOldNodeProvesNoDemotion(t *testing.T) {
	d := newDemotion(t, cluster.ReachCandidates)
	d.markTooOld(4)
	receipt, summary, _ := d.prove(t)
	if !strings.HasPrefix(receipt, "2 of 3 nodes refuse") || !strings.Contains(summary, string(gapTooOld)+" (node4)") {
		t.Errorf("got %q and %q, want node 4 left out and named", receipt, summary)
	}
}
