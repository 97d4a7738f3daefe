package state_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// rotating is servicing at the level at which each authority is rotated by itself.
func rotating(t *testing.T) *statetest.Lab {
	l := servicing(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	return l
}

// makeStep returns a step of authority services. root is the certificate of a new root.
func makeStep(l *statetest.Lab, step, root string) state.AuthoritiesChange {
	return state.AuthoritiesChange{
		Step: step, New: []state.NewRoot{{Authority: "services", Cert: []byte(root), Key: cluster.NewSecret([]byte("key of " + root))}},
		Only: &state.OneAuthority{Name: "services", Stage: l.S.Grants.Authority("services").DigestStage(), Rotation: state.GrantRotation{Since: l.Now, Vouched: true}},
	}
}

func takeSteps(l *statetest.Lab, root string, steps ...string) {
	for _, step := range steps {
		l.Do(state.KindAuthorities, makeStep(l, step, root))
	}
}

func listRootNames(s *state.State) (names []string) {
	for _, r := range s.Grants.Authority("services").Roots {
		names = append(names, string(r.Cert))
	}
	return names
}

func takeRole(l *statetest.Lab, i int) {
	voters := []cluster.NodeID{l.S.Master}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCandidate: new(false)}, Voters: &voters})
}

// TestRotationIsRecordedUntilItIsFinished, and a second loss replaces the next root.
func TestRotationIsRecordedUntilItIsFinished(t *testing.T) {
	l := rotating(t)
	head := l.S.Head().Version
	if takeSteps(l, "", state.AuthoritiesRequest); l.S.Head().Version != head {
		t.Error("an order has made a map")
	}
	since := l.S.Grants.Authority("services").Rotation.Since
	takeSteps(l, "second", state.AuthoritiesPrepare)
	stale := makeStep(l, state.AuthoritiesSwitch, "")
	takeRole(l, 3)
	if _, err := l.Try(state.KindAuthorities, stale); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a step from before the demotion: %v", err)
	}
	takeSteps(l, "third", state.AuthoritiesPrepare)
	if got := listRootNames(l.S); !slices.Equal(got, []string{"cert of services", "third"}) {
		t.Errorf("roots %q", got)
	}
	if _, err := l.Try(state.KindAuthorities, makeStep(l, state.AuthoritiesFinish, "")); err == nil {
		t.Error("finished with two roots")
	}
	takeSteps(l, "", state.AuthoritiesSwitch, state.AuthoritiesRetire)
	want := state.GrantRotation{Since: since, Exposed: true, Lost: l.S.ListLostRoles(), Losses: 1}
	if got := l.S.Grants.Authority("services").Rotation; len(want.Lost) != 1 || !reflect.DeepEqual(got, &want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	if takeSteps(l, "", state.AuthoritiesFinish); l.S.Grants.Authority("services").Rotation != nil {
		t.Error("it is not finished")
	}
}

func TestNextRootDisplacesNone(t *testing.T) {
	l := rotating(t)
	for i := 0; l.S.Grants.Authority("services").HasRoom(); i++ {
		takeSteps(l, fmt.Sprint("root ", i), state.AuthoritiesPrepare, state.AuthoritiesSwitch)
	}
	if _, err := l.Try(state.KindAuthorities, makeStep(l, state.AuthoritiesPrepare, "more")); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("roots %q: %v", listRootNames(l.S), err)
	}
}

// TestRotationLeavesNoTraceBelowLevel: 0.2.0 must be able to read the state and the log.
func TestRotationLeavesNoTraceBelowLevel(t *testing.T) {
	l := servicing(t)
	takeRole(l, 3)
	if a := l.S.Grants.Authority("services"); !a.Known || a.Rotation != nil {
		t.Errorf("known %t, rotation %+v", a.Known, a.Rotation)
	}
	for _, c := range []state.AuthoritiesChange{makeStep(l, state.AuthoritiesPrepare, "next"), {Step: state.AuthoritiesAdopt, Newest: l.S.Grants.Trust()}} {
		if _, err := l.Try(state.KindAuthorities, c); err == nil {
			t.Errorf("%s is committed", c.Step)
		}
	}
}

// TestRecoveredStateAdoptsWhatNodesTrust: the lost history has revoked a certificate, and has taken
// some steps of a rotation.
func TestRecoveredStateAdoptsWhatNodesTrust(t *testing.T) {
	const first, prepare, change, retire = "cert of services", state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire
	for name, c := range map[string]struct{ kept, lost, want []string }{
		"no steps":       {nil, nil, []string{first}},
		"unknown next":   {nil, []string{prepare}, []string{first}},
		"known next":     {[]string{prepare}, nil, []string{first}},
		"switched":       {[]string{prepare}, []string{change}, []string{"next", first}},
		"retired":        {[]string{prepare}, []string{change, retire}, []string{"next"}},
		"unknown issuer": {nil, []string{prepare, change}, nil},
	} {
		l := rotating(t)
		takeSteps(l, "next", c.kept...)
		own := l.S
		issue(l, 4)
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), DelTags: []string{"db"}})
		takeSteps(l, "next", c.lost...)
		newest := l.S.Grants.Trust()
		l.S = mustRecover(t, own, revival(l, 1))
		if _, err := l.Try(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesAdopt, Newest: own.Grants.Trust()}); err == nil {
			t.Errorf("%s: an older list is adopted", name)
		}
		if _, err := l.Try(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesAdopt, Newest: newest}); (err == nil) != (c.want != nil) {
			t.Errorf("%s: %v", name, err)
		} else if err == nil {
			checkAdopted(t, name, l.S, newest, c.want)
		}
	}
}

func checkAdopted(t *testing.T, name string, s *state.State, newest *grants.Trust, roots []string) {
	t.Helper()
	a, got, want := s.Grants.Authority("services"), s.Grants.Trust().Authorities[0].Revoked, newest.Authorities[0].Revoked
	if !slices.Equal(listRootNames(s), roots) || !a.Known || a.Next || !s.Grants.Held.IsZero() || len(a.Rotation.Lost) > 0 {
		t.Errorf("%s: roots %q, %+v", name, listRootNames(s), a.Rotation)
	}
	if len(want.Serials) == 0 || !slices.Contains(got.Serials, want.Serials[0]) || got.Number <= want.Number {
		t.Errorf("%s: revoked %+v, and the nodes had %+v", name, got, want)
	}
}
