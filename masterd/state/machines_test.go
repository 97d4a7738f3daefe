package state_test

import (
	"fmt"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestSecretIsExposedUntilTheRoleReturns(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: remaining.LevelMachines})
	for i := 2; i <= 3; i++ {
		l.Add(i)
		l.Promote(i)
	}
	putSecret(l, "value")
	readExposed := func() time.Time { return l.S.Grants.Values[0].Exposed }
	maintain := func() {
		t.Helper()
		before := readExposed()
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
		during := readExposed()
		l.Promote(2)
		if !during.After(before) || !readExposed().Equal(before) {
			t.Errorf("exposed at %v, then %v, then %v", before, during, readExposed())
		}
	}
	maintain()
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	maintain()
	if readExposed().IsZero() {
		t.Error("the return of one node hides what a removed one knows")
	}
}

func TestRootKeysOutlastOtherRemovals(t *testing.T) {
	l := statetest.New(t)
	id, files := l.Add(2), map[string]string{"SHA256:a": "/root/.ssh/id_rsa"}
	store := state.RevocationsConfirm{RootKeys: map[cluster.NodeID]remaining.RootKeys{id: {Files: files, Complete: true}}}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: remaining.LevelMachines - 1})
	if _, err := l.Try(state.KindRevocationsConfirm, store); err == nil {
		t.Error("stored at a level that older releases must read")
	}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: remaining.LevelMachines})
	l.Do(state.KindRevocationsConfirm, store)
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: id})
	for i := range state.MaxRemoved {
		l.Do(state.KindNodeRemove, state.NodeRemove{Node: l.Add(3 + i)})
	}
	text, err := state.EncodeSnapshot(l.S)
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.DecodeSnapshot(text)
	if err != nil {
		t.Fatal(err)
	}
	if _, isKnown := s.WasRemoved(id); !isKnown || len(s.Revocations.RootKeys[id].Files) != 1 {
		t.Errorf("tombstone: %t, keys: %v", isKnown, s.Revocations.RootKeys)
	}
	for i := range remaining.MaxRootKeys {
		files[fmt.Sprint(i)] = ""
	}
	if _, err := l.Try(state.KindRevocationsConfirm, store); err == nil {
		t.Error("more keys than the limit are stored")
	}
}
