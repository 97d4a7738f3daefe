package settings

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// listMembers returns the fields of structs by their JSON names.
func listMembers(types ...reflect.Type) map[string]reflect.StructField {
	members := map[string]reflect.StructField{}
	for _, t := range types {
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			members[name] = f
		}
	}
	return members
}

func listNames(s *settings.Setting) []string {
	return append([]string{s.Member, s.Alias}, s.Groups...)
}

// TestStructsHaveTheirSettings: a struct has exactly the settings that are declared for its place.
func TestStructsHaveTheirSettings(t *testing.T) {
	for typ, place := range map[reflect.Type]settings.Place{
		reflect.TypeFor[state.Params]():       settings.InParams,
		reflect.TypeFor[state.ParamsPatch]():  settings.InParams,
		reflect.TypeFor[wire.ClusterModify](): settings.InParams,
		reflect.TypeFor[rpc.InitRequest]():    settings.InInit,
		reflect.TypeFor[candmap.Map]():        settings.InMap,
	} {
		members := listMembers(typ)
		for _, s := range settings.List() {
			has := slices.ContainsFunc(listNames(s), func(name string) bool { return members[name].Name != "" })
			if has != s.IsIn(place) {
				t.Errorf("%s has %s: %t; declared: %t", typ, s.Member, has, !has)
			}
		}
	}
	info := listMembers(reflect.TypeFor[wire.Info](), reflect.TypeFor[wire.RolekeyInfo]())
	for _, s := range settings.List() {
		if _, ok := info[s.Member]; !ok {
			t.Errorf("wire.RolekeyInfo lacks %s", s.Member)
		}
	}
}

func TestEveryParameterIsDeclared(t *testing.T) {
	var declared []string
	for _, s := range settings.ListIn(settings.InParams) {
		declared = append(declared, listNames(s)...)
	}
	for _, typ := range []reflect.Type{reflect.TypeFor[state.Params](), reflect.TypeFor[state.ParamsPatch](), reflect.TypeFor[wire.ClusterModify]()} {
		for name := range listMembers(typ) {
			if !slices.Contains(declared, name) {
				t.Errorf("%s has %s, which cluster/settings does not declare", typ, name)
			}
		}
	}
}

// TestLaterSettingsAreOptional: a replica of an earlier release must not find a member that it
// does not know.
func TestLaterSettingsAreOptional(t *testing.T) {
	inFirstRelease := []*settings.Setting{settings.SSHSetup, settings.SSHKeyMode}
	for _, s := range settings.List() {
		if s.Level == 1 || slices.Contains(inFirstRelease, s) {
			continue
		}
		for _, typ := range []reflect.Type{
			reflect.TypeFor[state.Params](), reflect.TypeFor[state.ParamsPatch](), reflect.TypeFor[wire.ClusterModify](),
			reflect.TypeFor[rpc.InitRequest](), reflect.TypeFor[candmap.Map](),
		} {
			if f, ok := listMembers(typ)[s.Member]; ok && !strings.Contains(f.Tag.Get("json"), ",omit") {
				t.Errorf("%s.%s is encoded even if it is not set", typ, f.Name)
			}
		}
	}
}

// TestReleasedRules: what the remote API may change is a promise to administrators, and the level of
// a command is part of the log's format.
func TestReleasedRules(t *testing.T) {
	access := map[string]settings.Access{"candidate-pool-size": settings.MayChange, "map-lease": settings.MayLower, "ssh-lease": settings.MayLower}
	for _, s := range settings.List() {
		if s.RAPI != access[s.Flag] {
			t.Errorf("access of the remote API to %s is %d, want %d", s.Flag, s.RAPI, access[s.Flag])
		}
	}
	for level, list := range map[int][]*settings.Setting{
		1: {settings.PoolSize, settings.MapLease, settings.SSHLease, settings.MapPolicy, settings.SSHReach, settings.RAPIMayPromote, settings.RAPIMaySetCapable},

		state.LevelSettings: {settings.MasterIP, settings.MasterNetdev},
		state.LevelSSH:      {settings.SSHSetup, settings.SSHKeyType, settings.SSHKeyBits, settings.SSHKeyMode, settings.SSHKeyStorage, settings.SSHAuthorize},
		state.LevelPeople:   {settings.PeopleLease, settings.Autolock},
		state.LevelLeaders:  {settings.FailoverBy},
	} {
		for _, s := range list {
			if s.Level != level {
				t.Errorf("%s has level %d, want %d", s.Flag, s.Level, level)
			}
		}
	}
}

func TestReleasedDefaults(t *testing.T) {
	want := state.Params{
		CandidatePoolSize: 5, LeaseSeconds: 120, SSHLeaseSeconds: 86400, Policy: cluster.PolicyStrict,
		SSHReach: cluster.ReachCandidates, SSHKeyMode: cluster.KeyPerCandidate, SSHSetup: true, RAPIMayPromote: true,
	}
	if state.DefaultParams != want {
		t.Errorf("defaults %+v, want %+v", state.DefaultParams, want)
	}
}

// TestRangesAreThoseOfTheMap: the format of the map has limits of its own, which nodes of every
// release check.
func TestRangesAreThoseOfTheMap(t *testing.T) {
	got := fmt.Sprint(settings.MapLease.MinStored.Duration(), settings.MapLease.Min.Duration(), settings.MapLease.Max.Duration(),
		settings.SSHLease.Min.Duration(), settings.SSHLease.Max.Duration(), settings.PeopleLease.Min.Duration(), settings.PeopleLease.Max.Duration())
	want := fmt.Sprint(candmap.MinLease, candmap.MaxSkew, candmap.MaxLease,
		candmap.MinSSHLease, candmap.MaxSSHLease, candmap.MinPeopleLease, candmap.MaxPeopleLease)
	if got != want {
		t.Errorf("declared: %s\npackage candmap: %s", got, want)
	}
}
