package rotator

import (
	"errors"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

var levels = map[string]int{"held": cluster.MinFeatureLevel, "newest": cluster.FeatureLevel}

// settle lets all nodes but the given one follow, until nothing changes.
func (w *world) settle(but int) []grants.Rotation {
	for {
		for id := range w.machines {
			if id != statetest.ID(but) {
				w.followAll(id)
			}
		}
		if p := w.advance(false); p.Change == nil {
			return p.Rotations
		}
	}
}

// TestFormerCandidateDelaysByAMinuteInAll: it gains nothing by confirming each phase at the last moment.
func TestFormerCandidateDelaysByAMinuteInAll(t *testing.T) {
	for name, level := range levels {
		w, lost := newWorld(t, level, "b.service"), statetest.ID(2)
		w.demote(lost)
		for _, phase := range []grants.Phase{grants.PhaseTrust, grants.PhaseIssue} {
			if got := w.settle(2); len(got) != 2 || got[0].Phase != phase || !got[0].Exposed {
				t.Fatalf("%s: %v, want phase %s", name, got, phase)
			}
			if w.lab.Now = w.lab.Now.Add(30 * time.Second); phase == grants.PhaseTrust {
				w.followAll(lost)
			}
		}
		if got := w.settle(2); len(got) > 0 {
			t.Errorf("%s: after a minute: %v", name, got)
		}
	}
}

// TestRootsThatServicesUseStay: while a service keeps its first certificate, further losses of roles
// use up the room for roots. Then the next root waits.
func TestRootsThatServicesUseStay(t *testing.T) {
	for name, level := range levels {
		w := newWorld(t, level, "b.service")
		for i := 2; i <= 5; i++ {
			w.demote(statetest.ID(i))
			w.settle(worldSize)
			m := w.machines[statetest.ID(worldSize)]
			w.writeFiles(statetest.ID(worldSize), false)
			m.loaded["a"], m.loaded["b"] = m.disk["a"], m.disk["b"]
			w.settle(worldSize)
			w.checkHandshakes()
		}
		if a := w.lab.S.Grants.Authority("a"); a.HasRoom() || !a.Known {
			t.Errorf("%s: %d roots, known %t", name, len(a.Roots), a.Known)
		}
		w.finishAll()
	}
}

func TestManualAuthorityHoldsNoOther(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel, "")
	w.demote(statetest.ID(2))
	if got := w.settle(0); len(got) != 1 || !got[0].NeedsStep || len(got[0].Awaited) != worldSize {
		t.Errorf("got %+v, want only the manual authority, waiting for all nodes", got)
	}
}

// Below feature level 7, each step moved all authorities, and the state had no record of the rotation.
// After the raise, such a rotation ends from any phase, and cuts nobody off.
func TestSharedRotationEndsAfterTheRaise(t *testing.T) {
	steps := []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire}
	for taken := range len(steps) + 1 {
		w := newWorld(t, state.LevelLeaders, "b.service")
		var known []cluster.Digest
		w.loseRole(statetest.ID(2), &known)
		for _, step := range steps[:taken] {
			for id := range w.machines {
				w.followAll(id)
			}
			change := rotation.Change{Step: step}
			if step == state.AuthoritiesPrepare {
				change.Fresh = authorities
			}
			command, err := makeCommand(&rotation.Input{State: w.lab.S, Now: w.lab.Now}, change)
			w.must(err)
			w.lab.Do(state.KindAuthorities, command)
		}

		w.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
		w.replicas = nil
		w.advance(false) // no node has followed the last step yet
		w.checkHandshakes()
		w.finishAll()
		for _, name := range authorities {
			if roots := listRoots(w.lab.S.Grants.Authority(name)); len(roots) != 1 || slices.Contains(known, roots[0]) {
				t.Errorf("after %q: authority %s has %d roots, want only a new one", steps[:taken], name, len(roots))
			}
		}
	}
}

func TestTooOldNodeConfirmsNoPhase(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel, "b.service")
	w.machines[statetest.ID(3)].isTooOld = true
	w.demote(statetest.ID(2))

	got := w.settle(0)
	want := []grants.Awaited{{Node: statetest.Name(3), Grant: "a", Unit: "a.service", Reason: "the node's release is too old", IsCause: true}}
	if len(got) != 2 || got[0].Phase != grants.PhaseTrust || !slices.Equal(got[0].Awaited, want) || len(got[0].Repairs) == 0 {
		t.Errorf("got %+v, want the first phase to wait for %+v, with a remedy", got, want)
	}
}

// TestNoRootExpiresWhileItWaits for 21 years, for root and for a node that never answers.
func TestNoRootExpiresWhileItWaits(t *testing.T) {
	for name, level := range levels {
		w := newWorld(t, level, "")
		w.demote(statetest.ID(2))
		w.machines[statetest.ID(3)].silent = true
		for range 21 * 365 / 20 {
			w.lab.Now = w.lab.Now.Add(20 * 24 * time.Hour)
			for _, a := range w.lab.S.Grants.Authorities {
				if root, err := a.Issuer(); err != nil || !w.lab.Now.Before(root.Cert.NotAfter) {
					t.Fatalf("%s: authority %s has expired in %d: %v", name, a.Name, w.lab.Now.Year(), err)
				}
			}
			for w.advance(false).Change != nil {
				w.followAll(statetest.ID(1))
			}
		}
	}
}

// TestPreviewChangesNothing: a dry run lists what would be awaited.
func TestPreviewChangesNothing(t *testing.T) {
	for name, level := range levels {
		w := newWorld(t, level, "b.service")
		w.machines[statetest.ID(3)].silent = true
		now := w.lab.S
		w.demote(statetest.ID(2))
		next := w.lab.S
		w.lab.S = now
		silent := grants.Awaited{Node: statetest.Name(3), Grant: "a", Unit: "a.service", Reason: "the node does not answer", IsCause: true}
		if got := w.driver.PreviewRotations(t.Context(), next); len(got) != 2 || !got[0].Exposed || !slices.Contains(got[0].Awaited, silent) {
			t.Errorf("%s: %+v", name, got)
		}
		if got := w.driver.RefreshRotations(t.Context()); got == nil || len(got) > 0 {
			t.Errorf("%s: after the preview: %v", name, got)
		}
	}
}

// TestReplaceWaitsForRaftOnly: a former candidate must not get the new key with the log.
func TestReplaceWaitsForRaftOnly(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel, "b.service")
	w.demote(statetest.ID(2))
	w.replicas = append(w.replicas, statetest.ID(2))
	if err := w.driver.Replace(t.Context(), "a", w.commit); !errors.Is(err, errFormerReplica) {
		t.Errorf("while it is a replica: %v", err)
	}
	w.replicas = nil
	w.must(w.driver.Replace(t.Context(), "a", w.commit))
	if g := w.lab.S.Grants; rotation.WantsRoot(g.Authority("a"), w.Now()) || !g.Authority("b").Known {
		t.Error("not authority a alone is replaced")
	}
	if got := w.driver.RefreshRotations(t.Context()); got[0].Phase != grants.PhaseDrop {
		t.Errorf("the services have not loaded the new root: %v", got)
	}
}
