package settings

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/cluster/settings/settingstest"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

//testsum:norace the package starts no goroutines

func newCluster(t *testing.T, level int) *statetest.Lab {
	l := statetest.New(t)
	if level > l.S.FeatureLevel {
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	}
	return l
}

func makeChange(t *testing.T, s *settings.Setting, v settings.Value) state.ParamsChange {
	return state.ParamsChange{Params: settingstest.Make[state.ParamsPatch](t, s, v)}
}

// TestChangeReachesStateAndMap sends each setting through the log, and reads the encoded map.
func TestChangeReachesStateAndMap(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		l := newCluster(t, s.Level)
		l.Do(state.KindParamsChange, makeChange(t, s, v))
		settingstest.Want(t, s, &l.S.Params, v)
		if s.IsIn(settings.InMap) {
			m, err := candmap.DecodeMap(l.S.Head().Payload)
			if err != nil {
				t.Fatal(err)
			}
			settingstest.Want(t, s, m, v)
		}
		if s.IsIn(settings.InRoster) {
			settingstest.Want(t, s, l.S.Roster().Settings().SSH, v)
		}
		if option := "--" + s.Flag + "=" + s.Format(v); slices.Contains(l.S.ListSafeguards(), option) != s.IsSafeguard() {
			t.Errorf("%s, and the safeguards are %q", option, l.S.ListSafeguards())
		}
	})
}

func TestChangeNeedsItsLevel(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		change := makeChange(t, s, v)
		for level := 1; level <= cluster.FeatureLevel; level++ {
			l := newCluster(t, level)
			if err := roles.CheckParams(l.S, change.Params, false); (err == nil) != (level >= s.Level) {
				t.Errorf("request at level %d: %v", level, err)
			}
			_, err := state.Propose(l.S, state.KindParamsChange, change, state.Meta{Time: l.Now})
			if (err == nil) != (level >= cmp.Or(s.LogLevel, s.Level)) {
				t.Errorf("command at level %d: %v", level, err)
			}
			if _, ok := settings.Read(s, l.S.HeadMap()); ok != (s.IsIn(settings.InMap) && level >= s.Level && s != settings.MinRSABits) { // a map leaves its default out
				t.Errorf("in the map at level %d: %t", level, ok)
			}
		}
	})
}

func TestRangesAreEnforced(t *testing.T) {
	l := newCluster(t, cluster.FeatureLevel)
	for _, s := range settings.ListIn(settings.InParams) {
		if s.Max == (settings.Value{}) {
			continue
		}
		for n, valid := range map[int64]bool{s.Min.Number - 1: false, s.Min.Number: true, s.Max.Number: true, s.Max.Number + 1: false} {
			change := makeChange(t, s, settings.Value{Number: n})
			if err := roles.CheckParams(l.S, change.Params, false); (err == nil) != valid {
				t.Errorf("request for %s=%d: %v", s.Member, n, err)
			}
			_, err := state.Propose(l.S, state.KindParamsChange, change, state.Meta{Time: l.Now})
			if (err == nil) != (valid || s.MinStored.Number > 0 && n == s.MinStored.Number) {
				t.Errorf("command for %s=%d: %v", s.Member, n, err)
			}
		}
	}
}

func TestRemoteAPIChangesOnlyWhatIsDeclared(t *testing.T) {
	l := newCluster(t, cluster.FeatureLevel)
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, other settings.Value) {
		for _, v := range []settings.Value{other, s.Default, cmp.Or(s.Min, s.Default)} {
			want := s.RAPI == settings.MayChange || s.RAPI == settings.MayLower && v.Number <= s.Default.Number
			if err := roles.CheckParams(l.S, makeChange(t, s, v).Params, true); (err == nil) != want {
				t.Errorf("to %s: %v", s.Format(v), err)
			}
		}
	})
	for _, patch := range []state.ParamsPatch{
		{SSHKey: &cluster.DefaultSSHKey},
		{MasterAddress: &cluster.MasterAddress{}},
		{NoMasterAddress: true},
		{CandidatePoolSize: new(3), PeopleLeaseSeconds: new(uint32(0))},
	} {
		if err := roles.CheckParams(l.S, patch, true); err == nil || !strings.Contains(err.Error(), "cannot be changed over RAPI") {
			t.Errorf("%+v: %v", patch, err)
		}
	}
}

// TestRecoveryTakesSettingsFromTheMap recovers from a state that is older than the change. A mark
// can only make a setting stricter.
func TestRecoveryTakesSettingsFromTheMap(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		l := newCluster(t, cluster.FeatureLevel)
		old := l.S
		l.Do(state.KindParamsChange, makeChange(t, s, v))
		r := state.Revival{
			Self: statetest.ID(1), Roster: l.S.Roster(), Gossip: cluster.NewSecret(bytes.Repeat([]byte{7}, 32)), Issued: l.Now.Add(time.Minute), Term: 7,
		}
		for _, e := range l.S.Chain {
			r.Maps = append(r.Maps, e.Payload)
		}
		next, err := state.Recover(old, r)
		if err != nil {
			t.Fatal(err)
		}
		if s.IsIn(settings.InMap|settings.InRoster) || s.IsIn(settings.InMarks) && v.Word != s.Lax {
			settingstest.Want(t, s, &next.Params, v)
		} else if s.IsIn(settings.InMarks) {
			settingstest.Want(t, s, &next.Params, s.Default)
		} else if s.IsSafeguard() {
			t.Error("no map proves this setting, although it concerns security")
		}
	})
}
