package main

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// The length of the warm-up depends on the number of records that a demotion adds.
func TestKeysPerDemotion(t *testing.T) {
	l := statetest.New(t)
	l.S.FeatureLevel = cluster.FeatureLevel
	node := l.Add(2)
	l.Promote(2)

	l.Do(state.KindNodeChange, state.NodeChange{Node: node, Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	if got := len(l.S.Revocations.Keys); got != keysPerDemotion {
		t.Errorf("a demotion records %d keys, want %d", got, keysPerDemotion)
	}
}
