package state_test

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// A former candidate knows the value that a secret had at the recovery, but no value that was withheld from it.
func TestFormerCandidateKnowsNoWithheldSecret(t *testing.T) {
	for to, receives := range map[string]bool{grants.ToCandidates: false, grants.ToAll: true} {
		l := makeKnowingLab(t)
		config := grants.Config{Grants: []grants.Grant{{Name: "db", To: []string{to}, Secret: "db"}}}
		l.Do(state.KindGrants, state.GrantsChange{Text: "text", Config: config, Was: cluster.DigestOf(nil)})
		setSaltedSecret(l, "first")
		l.S = mustRecover(t, l.S, revival(l, 1))
		isKnown := func() bool {
			return slices.ContainsFunc(l.S.ListKnownKeys(), func(k state.KnownKey) bool { return k.Kind == state.KeySecret })
		}

		setSaltedSecret(l, "second")
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{Offline: new(true)}})
		if got := isKnown(); got != receives {
			t.Errorf("%s: the new value is known: %t, want %t", to, got, receives)
		}

		setSaltedSecret(l, "first")
		if !isKnown() {
			t.Errorf("%s: the value from before the recovery is not known", to)
		}
	}
}
