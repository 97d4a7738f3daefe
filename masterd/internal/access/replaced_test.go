package access

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// dismissFormerMachine dismisses the machine that an incarnation of node i had.
func (w *world) dismissFormerMachine(i int, incarnation uint64) {
	id := remaining.IdentifyMachine(remaining.DeriveMachineID(statetest.ID(i), incarnation))
	w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{id}})
}

func TestG4EachMachineOfANodeIsDismissedSeparately(t *testing.T) {
	const entry = "node4 ssh-key node4 removed-machine listed ends"
	w := newWorld(t, remaining.LevelReplaced)

	w.readd(4, 8)
	w.changeMaster()
	w.wantList(t, "replaced", entry)
	w.dismissFormerMachine(4, 1)
	w.wantList(t, "dismissed", "")

	w.readd(4, 9)
	w.wantList(t, "replaced again", entry)
	w.removeLastNode()
	w.changeMaster()
	w.wantList(t, "removed", entry+"; "+entry)
	w.dismissFormerMachine(4, 2)
	w.wantList(t, "both former machines dismissed", entry)
}

func TestReaddWithoutRecord(t *testing.T) {
	for name, c := range map[string]struct{ level, address int }{
		"at the same address":             {remaining.LevelReplaced, 4},
		"level 11 stores what 0.7.0 does": {remaining.LevelSightings, 9},
	} {
		w := newWorld(t, c.level)
		w.readd(4, c.address)
		if len(w.S.Revocations.Machines) > 0 || len(w.S.Removed) > 0 {
			t.Errorf("%s: got the records %+v and %+v, want none", name, w.S.Revocations.Machines, w.S.Removed)
		}
	}
}

// TestG4ReplacedMachineKeepsItsKey: the former machine's key opens even its successor, which is a candidate.
func TestG4ReplacedMachineKeepsItsKey(t *testing.T) {
	w := newWorld(t, remaining.LevelReplaced)
	w.Do(state.KindRevocationsConfirm, state.RevocationsConfirm{RootKeys: map[cluster.NodeID]remaining.RootKeys{
		statetest.ID(4): {Files: map[string]string{makeFingerprint("machine"): "/id"}, Complete: true},
	}})
	w.readd(4, 9)
	w.Promote(4)
	w.dismissFormerMachine(4, 1)

	const entry = "node4 ssh-key node4 machine-key listed"
	w.report(4, reportLine(rpc.RootKey{Key: makeKey("machine")}))
	w.wantList(t, "reported", entry)
	w.confirm()
	w.changeMaster()
	w.wantList(t, "after a failover", entry)
}

// TestG4ReplacedMachineKeepsItsDisk: that the new machine has no keys says nothing about the former disk.
func TestG4ReplacedMachineKeepsItsDisk(t *testing.T) {
	w := newWorld(t, remaining.LevelReplaced)
	w.Do(state.KindLock, state.LockChange{On: new(true)})
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false), Offline: new(true)})
	w.readd(3, 9)
	w.give("bob", func(a *state.Admin) { a.Recipient = "" })
	w.hear(1, 2, 3, 4)
	w.edit(3, func(n *Node) { n.Erased = w.S.Head().Version })
	w.confirm()

	w.wantList(t, "replaced", "bob recipient-key node3 old-lock listed; node3 ssh-key node3 removed-machine listed ends")
	w.dismissFormerMachine(3, 1)
	w.wantList(t, "dismissed", "")
}

func TestG4ReplacedMachineLeavesItsScope(t *testing.T) {
	w := newScopedWorld(t)
	w.readd(4, 9)
	w.ReportIsolation(4)
	w.changeMaster()
	w.hear(everybody...)

	if got, want := summarize(w.list().SelectPeople()), "dana ssh-key node4 removed-machine listed ends"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if slices.ContainsFunc(w.S.Removed, func(m state.Tombstone) bool { return m.WasScoped }) || !w.S.IsMarked(statetest.Name(4)) {
		t.Errorf("got the tombstones %+v, want the scope mark only on the node", w.S.Removed)
	}
}
