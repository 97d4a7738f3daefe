package adopt

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func shareKey(w *world) {
	w.ShareKey(personKey)
	w.Config.SSHKeyType = "dsa"
}

func TestFailureAtEveryCallOnASite(t *testing.T) {
	for n := 1; failAt(t, shareKey, full, n, false); n++ {
		failAt(t, shareKey, full, n, true)
	}
}

func TestRecordComesFirstAndStays(t *testing.T) {
	for want, prepare := range map[ganeti.KeyManager]func(*world){ganeti.ManagedByGaneti: func(*world) {}, ganeti.ManagedBySite: shareKey} {
		w, earlier := startWorld(t, prepare), ganetitest.MakeKey("of an earlier adoption")
		w.node(2).Retired = []string{earlier}
		w.adopt(full)
		w.adopt(full)
		for _, c := range w.listChanges(0)[:5] {
			if m := w.Machine(c.Node); !strings.HasSuffix(c.Method, "Record") || m.Facts.Record.KeysBy != want || slices.Contains(m.Retired, earlier) {
				t.Errorf("%v: record %+v, retired %q", c, m.Facts.Record, m.Retired)
			}
		}
	}
}

func TestNoRecordIsGuessedAfterTheTakeover(t *testing.T) {
	w := newWorld(t, 4)
	w.adopt(full)
	for i := range 4 {
		w.node(i + 1).Facts.Record = ganeti.Record{}
	}
	if w.adopt(full); w.node(1).Facts.Record.IsStored() {
		t.Errorf("%+v", w.node(1).Facts.Record)
	}
}

func TestFailedProofLeavesNoPinsOnASite(t *testing.T) {
	w := startWorld(t, shareKey)
	w.blocked = nameNode(4)
	if _, err := w.newAdopter(full).Apply(t.Context()); err == nil || w.node(1).Pinned || w.node(3).Pinned {
		t.Errorf("error %v, pinned %t", err, w.node(1).Pinned)
	}
	w.wantWorkingGaneti()
}

func TestKeyInAnotherFileIsOnlyReported(t *testing.T) {
	w := startWorld(t, shareKey)
	for i := range 4 {
		m := w.node(i + 1)
		m.Authorized, m.SiteLines = nil, m.Authorized
	}
	if p := w.plan(w.newAdopter(full)); len(p.Problems) > 0 || len(p.Warnings) != 1 || len(p.Nodes[0].Keep) != 2 {
		t.Errorf("%+v", p)
	}
	if r := w.adopt(full); r.DemotionEndsSSH || len(r.MachineKeys) != 1 || !strings.Contains(strings.Join(r.Advice, " "), "AuthorizedKeysFile .ssh/rolekey_keys") {
		t.Errorf("%+v", r)
	}
}

func TestTwoNodesAreAdoptedForPeople(t *testing.T) {
	w := newWorld(t, 2)
	if p := w.plan(w.newAdopter(full)); len(p.Problems) != 1 || !strings.Contains(p.Problems[0].Remedy, "--people-only") {
		t.Errorf("%+v", p.Problems)
	}
	if p := w.plan(w.newAdopter(peopleOnly)); len(p.Problems) > 0 || len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], "one voter") {
		t.Errorf("%+v", p)
	}
	w.adopt(peopleOnly)
	w.wantAdopted(peopleOnly)
}

func TestUnprovedKeyPreventsThePromise(t *testing.T) {
	w := newWorld(t, 4)
	w.Machine(w.Config.Master).Facts.Unproved = []string{"/root/.ssh/id_dsa"}
	if r := w.adopt(full); r.DemotionEndsSSH || len(r.Open) > 0 || !strings.Contains(strings.Join(r.Advice, " "), "Not checked") {
		t.Errorf("got %+v, want no promise, nothing open, and the key as not checked", r)
	}
}
