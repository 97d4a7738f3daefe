package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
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
	w := newWorld(t, cluster.MinFeatureLevel)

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
		"level 11 stores what 0.7.0 does": {remaining.LevelReportedAccess, 9},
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
	w := newWorld(t, cluster.MinFeatureLevel)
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
	w := newWorld(t, cluster.MinFeatureLevel)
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

// TestG4AdviceClosesAccessOnReplacedMachine: noded leave would keep bob's hand-written line.
func TestG4AdviceClosesAccessOnReplacedMachine(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.takeWith("bob", reportLine(rpc.RootKey{Key: makeKey("bob")}))
	w.confirm()
	address := w.S.Node(statetest.ID(4)).Addresses[0]
	w.readd(4, 9)

	list := slices.DeleteFunc(w.list().SelectPeople(), func(e remaining.Entry) bool { return e.Reason != remaining.RemovedMachine })
	if len(list) != 1 || len(list[0].Remedies) != 3 {
		t.Fatalf("got %+v, want one entry with three remedies", list)
	}
	want := finding.GiveAdvice("on the former machine at " + address.String() + ", close this access by hand, because noded leave keeps it")
	if got := list[0].Remedies[1]; got != want {
		t.Errorf("got %+v before the dismissal, want %+v", got, want)
	}
}

// TestRemovedNamesakesHaveAddresses: only the address tells which ID dismisses which machine.
func TestRemovedNamesakesHaveAddresses(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.readd(4, 9)
	w.removeLastNode()
	if len(w.S.Revocations.Machines) != 2 {
		t.Fatalf("got the machines %+v, want two", w.S.Revocations.Machines)
	}

	for _, m := range w.S.Revocations.Machines {
		isNamed := func(e remaining.Entry) bool {
			return strings.Contains(e.Detail, m.Addresses[0].String()+":") && strings.Contains(e.Remedy, state.IdentifyMachine(w.S, m.Node))
		}
		if !slices.ContainsFunc(w.list(), isNamed) {
			t.Errorf("got %+v, want an entry with the address %s and that machine's ID", w.list(), m.Addresses[0])
		}
	}
}
