package access

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const keyOf4On1 = "node4 ssh-key node1 machine-key listed"

// newImageWorld returns a world whose nodes all have one key from an image. Node 1 accepts that key.
func newImageWorld(t *testing.T, level int) *world {
	w := newWorld(t, level)
	w.storeMachineKey("image", 1, 2, 3, 4)
	w.report(1, reportLine(rpc.RootKey{Key: makeKey("image")}))
	return w
}

// addAsNode4 lets a machine with the image's key join under the name of node 4. It has the UUID of the
// number id, and the addresses of the number address.
func (w *world) addAsNode4(id, address int) {
	record, n := w.Record(id), statetest.Node(id)
	record.Name = statetest.Name(4)
	n.Name = record.Name
	n.Record = record.ID
	n.Addresses = statetest.Node(address).Addresses

	w.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: record})
	w.Do(state.KindNodeAdmit, n)
	w.storeMachineKey("image", id)
}

func TestG4SuccessorWithTheSameKeyIsAnotherMachine(t *testing.T) {
	replacements := map[string]func(*world) (successor int){
		"remove and add": func(w *world) int {
			w.removeNode(4)
			w.addAsNode4(5, 9)
			return 5
		},
		"readd": func(w *world) int {
			w.readd(4, 9)
			w.storeMachineKey("image", 4)
			return 4
		},
	}

	for name, replace := range replacements {
		for _, level := range []int{remaining.LevelReplaced, remaining.LevelAddresses} {
			w := newImageWorld(t, level)
			successor := replace(w)
			e := w.wantMachineEntries(t, name, keyOf4On1)[0]
			for _, text := range []string{" at " + statetest.Node(4).Addresses[0].String(), ", " + string(statetest.Name(4))} {
				if !strings.Contains(e.Detail, text) {
					t.Errorf("%s: got %q, want %q in it", name, e.Detail, text)
				}
			}

			w.Promote(successor)
			w.confirm()
			w.changeMaster()
			w.dismissEntry(w.wantMachineEntries(t, name+", promoted", keyOf4On1)[0])
			w.report(successor, reportLine(rpc.RootKey{Key: makeKey("image")}))
			w.wantMachineEntries(t, name+", opens its successor", "node4 ssh-key node4 machine-key listed")

			if hasAddresses := len(w.S.Removed[0].Addresses) > 0; hasAddresses != (level >= remaining.LevelAddresses) {
				t.Errorf("%s: level %d stores %+v", name, level, w.S.Removed)
			}
		}
	}
}

func TestRegularNodeReturnsWithItsRole(t *testing.T) {
	for _, level := range []int{remaining.LevelReplaced, remaining.LevelAddresses} {
		w := newImageWorld(t, level)
		w.removeNode(4)
		w.dismissEntry(w.wantMachineEntries(t, "removed", keyOf4On1)[0])

		w.addAsNode4(5, 4)
		if level < cluster.FeatureLevel {
			w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		}
		if lost := w.observe().indexLostKeys(); len(lost) > 0 {
			t.Errorf("level %d, returned: got the lost keys %+v, want none", level, lost)
		}

		w.drainNode(5, true)
		w.wantMachineEntries(t, "drained", keyOf4On1)
		w.drainNode(5, false)
		w.wantMachineEntries(t, "in service", "")
	}
}

func TestG4FormerCandidateReturnsWithoutItsRole(t *testing.T) {
	w := newImageWorld(t, cluster.FeatureLevel)
	w.Promote(4)
	w.removeNode(4)
	removed := w.wantMachineEntries(t, "removed", keyOf4On1)[0]

	w.addAsNode4(5, 4)
	if e := w.wantMachineEntries(t, "returned", keyOf4On1)[0]; e.ID != removed.ID {
		t.Errorf("got the ID %s, want %s as before", e.ID, removed.ID)
	}
	w.Promote(5)
	w.wantMachineEntries(t, "promoted", "")
}

// The state drops its record of a removed machine when a node joins with that name and address. Only the
// tombstone then shows that a third machine is another one.
func TestG4KeyOutlastsSeveralReplacements(t *testing.T) {
	w := newImageWorld(t, cluster.FeatureLevel)
	w.removeNode(4)
	w.addAsNode4(5, 4)
	w.storeMachineKey("new", 5)
	first := w.wantMachineEntries(t, "the same address and another key", keyOf4On1)[0]

	w.removeNode(5)
	w.addAsNode4(6, 9)
	w.dismissEntry(first)
	w.wantMachineEntries(t, "dismissed", "")
	if lost := w.observe().indexLostKeys()[makeFingerprint("image")]; len(lost) != 1 || lost[0].member != nil {
		t.Errorf("the same key and another address: got %+v, want the first machine", lost)
	}

	w.Now = w.Now.Add(day)
	w.removeNode(6)
	w.wantMachineEntries(t, "the third machine is removed", keyOf4On1)
}
