package mapsync

import (
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
)

// heldMaps are those that a node holds.
type heldMaps struct{ view *candmap.View }

func (m *heldMaps) View() *candmap.View     { return m.view }
func (*heldMaps) Chain() []candmap.Envelope { return nil }

// TestNewerMapIsOverruled: a node that held version 2 tells so after a recovery that
// went on from version 1, also after a restart, until root accepts the recovery.
func TestNewerMapIsOverruled(t *testing.T) {
	roster := ct.Roster(1, 2, 3)
	first := ct.Map(1, 2, 3)
	first.Roster = roster.Hash()
	second := ct.Next(first)
	recovered := ct.Next(first)
	recovered.Epoch = 2
	view := func(m *candmap.Map) *candmap.View { return &candmap.View{Map: ct.Verified(m, 1, 2, 3), Roster: roster} }

	held := &heldMaps{view: view(recovered)}
	cfg := OverruledConfig{File: filepath.Join(t.TempDir(), "overruled.json"), Keeper: held, Store: new(ct.Store), Log: zap.NewNop()}
	r := NewOverruledRecord(cfg)
	r.Follow(view(first), held.view)
	if got := r.Get(); got != nil {
		t.Errorf("the recovery went on from the node's own map: %v", got)
	}
	r.Follow(view(second), held.view)
	if got := r.Get(); got == nil || got.Version != second.At() {
		t.Fatalf("overruled: %v", got)
	}
	r.Save()
	r = NewOverruledRecord(cfg)
	if got := r.Get(); got == nil || got.Version != second.At() {
		t.Fatalf("after a restart: %v", got)
	}
	r.Accept(view(second).Map.Hash)
	if r.Get() == nil {
		t.Error("another map was accepted")
	}
	r.Accept(held.view.Map.Hash)
	if r.Get() != nil || NewOverruledRecord(cfg).Get() != nil {
		t.Error("it is still told after root accepted the recovery")
	}
}

// TestElectionsAreNoDecisions: an old majority that is switched on after a recovery
// elects a master, and nothing is lost when the recovery overrules that.
func TestElectionsAreNoDecisions(t *testing.T) {
	roster := ct.Roster(1, 2, 3)
	first := ct.Map(1, 2, 3)
	first.Roster = roster.Hash()
	recovered := ct.Next(first)
	recovered.Epoch = 2
	view := func(m *candmap.Map) *candmap.View { return &candmap.View{Map: ct.Verified(m, 1, 2, 3), Roster: roster} }
	store := new(ct.Store)
	base := view(first).Map
	if err := store.SaveLink(candmap.Link{At: base.At(), Hash: base.Hash}, base.Envelope); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change func(m *candmap.Map)
		told   bool
	}{
		"another master": {func(m *candmap.Map) { m.Master = ct.NodeID(2) }, false},
		"another voter":  {func(m *candmap.Map) { m.Candidates[2].Voter = false }, false},
		"a demotion":     {func(m *candmap.Map) { m.Candidates = m.Candidates[:2] }, true},
		"another roster": {func(m *candmap.Map) { m.Roster = ct.Pin("roster", 9) }, true},
		"another lease":  {func(m *candmap.Map) { m.LeaseSeconds++ }, true},
	} {
		newer := ct.Next(first)
		c.change(newer)
		held := &heldMaps{view: view(recovered)}
		r := NewOverruledRecord(OverruledConfig{File: filepath.Join(t.TempDir(), "overruled.json"), Keeper: held, Store: store, Log: zap.NewNop()})
		r.Follow(view(newer), held.view)
		if got := r.Get(); (got != nil) != c.told {
			t.Errorf("%s: overruled: %v", name, got)
		}
	}
}
