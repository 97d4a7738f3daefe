package state_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// staffed returns a cluster of that level with alice, bob and a user of the remote API.
func staffed(t *testing.T, level int) *statetest.Lab {
	l := three(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a1", "a2"), Recipient: "age1alice"})
	setPerson(l, state.Admin{Name: "bob", SSH: keysOf("b1")})
	l.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "old", Permission: cluster.PermissionAdmin, Hash: cluster.NewSecret([]byte(strings.Repeat("h", 60)))})
	return l
}

func keysOf(names ...string) (keys []cluster.SSHKey) {
	for _, name := range names {
		keys = append(keys, statetest.SSHKey(9, name))
	}
	return keys
}

func setPerson(l *statetest.Lab, a state.Admin) {
	l.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
}

func dropPerson(l *statetest.Lab, name string) { l.Do(state.KindAdmin, state.AdminChange{Name: name}) }

// overrule lets the majority decide, and recovers the lab from the state before that.
func overrule(t *testing.T, l *statetest.Lab, decide func(*statetest.Lab)) *state.Overruled {
	before, r := l.S, revival(l, 2)
	decide(l)
	o := &state.Overruled{Map: &candmap.Verified{Map: l.S.HeadMap()}, Roster: l.S.Roster()}
	l.S = mustRecover(t, before, r)
	return o
}

func report(l *statetest.Lab, o *state.Overruled) {
	l.Do(state.KindOverruled, state.OverruledReport{Epoch: 2, Found: l.S.FindReturned(o)})
}

func summarize(list []state.Returned) string {
	var words []string
	for _, r := range list {
		words = append(words, fmt.Sprint(r.Name, " ", r.Kind, map[bool]string{false: "!"}[r.IsSuspended()]))
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}

// TestG4Suspension: ! marks what is only listed.
func TestG4Suspension(t *testing.T) {
	nowhere := []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}
	dropBob := func(l *statetest.Lab) { dropPerson(l, "bob") }
	for name, tc := range map[string]struct {
		majority, root func(*statetest.Lab)
		want           string
		keys           int // in the map afterwards
	}{
		"a person": {majority: dropBob, want: "bob ssh-key", keys: 2},
		"one key": {majority: func(l *statetest.Lab) {
			setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a1"), Recipient: "age1alice"})
		}, want: "alice ssh-key", keys: 2},
		"an end": {majority: func(l *statetest.Lab) {
			setPerson(l, state.Admin{Name: "bob", SSH: keysOf("b1"), Until: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)})
		}, want: "bob until", keys: 3},
		"limits on the last person": {majority: func(l *statetest.Lab) {
			dropBob(l)
			setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a1"), From: nowhere, Recipient: "age1alice"})
		}, want: "alice from!, alice ssh-key, bob ssh-key", keys: 1},
		"the last person has other keys": {majority: func(l *statetest.Lab) {
			dropBob(l)
			setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a3"), Recipient: "age1alice"})
		}, want: "alice ssh-key!, alice ssh-key!, bob ssh-key", keys: 2},
		"everybody": {
			majority: func(l *statetest.Lab) { dropBob(l); dropPerson(l, "alice") },
			want:     "alice recipient-key!, alice ssh-key!, alice ssh-key!, bob ssh-key!", keys: 3,
		},
		"root gave the key again": {majority: dropBob, root: func(l *statetest.Lab) {
			dropBob(l)
			setPerson(l, state.Admin{Name: "bob", SSH: keysOf("b1")})
		}, want: "bob ssh-key!", keys: 3},
		"root gave another key": {majority: dropBob, root: func(l *statetest.Lab) {
			setPerson(l, state.Admin{Name: "bob", SSH: keysOf("b1", "b2")})
		}, want: "bob ssh-key", keys: 3},
		"root has removed the person": {majority: dropBob, root: dropBob, keys: 2},
	} {
		t.Run(name, func(t *testing.T) {
			l := staffed(t, state.LevelVerbatim)
			o := overrule(t, l, tc.majority)
			if tc.root != nil {
				tc.root(l)
			}
			report(l, o)
			keys := 0
			for _, p := range l.S.HeadMap().People {
				keys += len(p.SSH)
			}
			if got := summarize(l.S.ListReturned()); got != tc.want || keys != tc.keys {
				t.Errorf("%q and %d keys, want %q and %d", got, keys, tc.want, tc.keys)
			}
		})
	}
}

func TestG4SuspendsOnceAndSurvivesRecovery(t *testing.T) {
	l := staffed(t, state.LevelVerbatim)
	o := overrule(t, l, func(l *statetest.Lab) {
		dropPerson(l, "bob")
		l.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "old"})
	})
	found := l.S.FindReturned(o)
	report(l, o)
	l.Do(state.KindReturnedConfirm, state.ReturnedConfirm{Holder: state.HolderPerson, Name: "bob"})
	report(l, o)
	l.Do(state.KindOverruled, state.OverruledReport{Epoch: 2, Found: found})
	snapshot, err := state.EncodeSnapshot(mustRecover(t, l.S, revival(l, 2)))
	if err != nil {
		t.Fatal(err)
	}
	if s := mustDecode(t, snapshot); summarize(s.ListReturned()) != "old password" || s.HeadMap().Person("bob") == nil {
		t.Errorf("returned: %s", summarize(s.ListReturned()))
	}
}

func TestG4ReturnedAccessIsOnlyListed(t *testing.T) {
	revoke := func(l *statetest.Lab) {
		dropPerson(l, "bob")
		l.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "old"})
	}
	l := staffed(t, state.LevelLeaders)
	o := overrule(t, l, revoke)
	if got := summarize(l.S.FindReturned(o)); got != "bob ssh-key!, old password!" || l.S.Recovered != nil {
		t.Errorf("below level 7: %s", got)
	}
	l = staffed(t, state.LevelVerbatim)
	o = overrule(t, l, revoke)
	o.Roster = nil
	if got := summarize(l.S.FindReturned(o)); got != "alice recipient-key!, bob ssh-key, old password!" {
		t.Errorf("without the roster: %s", got)
	}
}

// TestG4UnrecordedRestoreSparesNewMachine: a map from before a restore cannot have revoked the machine
// that the restore installs. It can have revoked the candidate on which a recovery runs.
func TestG4UnrecordedRestoreSparesNewMachine(t *testing.T) {
	for name, tc := range map[string]struct {
		as        int
		isRestore bool
	}{"in place of a voter": {2, true}, "in place of a regular node": {4, true}, "beside": {7, true}, "recovery": {2, false}} {
		t.Run(name, func(t *testing.T) {
			l, self := staffed(t, state.LevelLeaders), statetest.ID(tc.as)
			before, r := l.S, revival(l, tc.as)
			if tc.isRestore {
				a, keys := statetest.Node(7), statetest.Keys(7, 0)
				r.Old = true
				r.Replace = &state.Node{
					UUID: self, Incarnation: l.S.NextIncarnation(self), Name: statetest.Name(tc.as), Addresses: a.Addresses,
					Ports: a.Ports, HostKeys: a.HostKeys, Server: []cluster.Digest{a.Server}, Identity: []cluster.Digest{a.Identity}, Keys: &keys,
				}
			}
			dropPerson(l, "bob")
			l.Do(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1)}})
			l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)})
			o := &state.Overruled{Map: &candmap.Verified{Map: l.S.HeadMap()}, Roster: l.S.Roster()}

			found := mustRecover(t, before, r).FindReturned(o)
			namesSelf := slices.ContainsFunc(found, func(r state.Returned) bool { return r.Node == self })
			if namesSelf == tc.isRestore || !strings.Contains(summarize(found), "bob ssh-key") {
				t.Errorf("found %s", summarize(found))
			}
		})
	}
}

func TestG4OverruledMapNeedsSignatures(t *testing.T) {
	former := candmaptest.Map(1, 2, 3)
	basis := candmaptest.Next(former)
	candmaptest.SetVoters(basis, 4, 5, 6)
	first := candmaptest.Next(basis)
	first.Epoch++
	s := new(state.State)
	for _, m := range []*candmap.Map{former, basis, first} {
		env := candmaptest.Seal(m)
		s.Chain = append(s.Chain, state.ChainEntry{Version: m.At(), Hash: env.Hash(), Payload: env.Payload, ChangesSigners: true})
	}
	newer, forged := candmaptest.Next(basis), candmaptest.Next(candmaptest.Next(former))
	for name, tc := range map[string]struct {
		m       *candmap.Map
		signers []int
		valid   bool
	}{
		"a majority": {newer, []int{4, 5}, true}, "a minority": {newer, []int{4}, false},
		"former voters": {forged, []int{1, 2, 3}, false}, "not newer": {basis, []int{4, 5, 6}, false},
	} {
		env := candmaptest.Seal(tc.m, tc.signers...)
		if _, err := s.VerifyOverruled(tc.m.At(), env.Hash(), []candmap.Envelope{env}, nil); (err == nil) != tc.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestG4OlderStateWeakensNothingSilently: the state lacks the newest map, which turned a setting
// off and gave alice another SSH key.
func TestG4OlderStateWeakensNothingSilently(t *testing.T) {
	for level, exact := range map[int]bool{state.LevelLeaders: false, state.LevelVerbatim: true} {
		l := staffed(t, level)
		old := l.S
		l.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(false), Policy: new(cluster.PolicyBestEffort)}})
		setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a1", "a2", "a3"), Recipient: "age1alice"})
		next := mustRecover(t, old, revival(l, 2))
		said := strings.Join(old.ListWeakened(next, l.S.HeadMap(), l.S.Roster()), "\n")
		if next.Params.RAPIMayPromote == exact || strings.Contains(said, "--rapi-may-promote=yes") == exact || !strings.Contains(said, "--map-policy=best_effort") {
			t.Errorf("level %d: RAPI may promote: %t; named:\n%s", level, next.Params.RAPIMayPromote, said)
		}
		if a := next.Admin("alice"); len(a.SSH) != 3 || (a.Recipient != "") != exact {
			t.Errorf("level %d: %+v", level, a)
		}
	}
}

// TestEveryParameterIsRated: whoever adds a parameter must decide whether it concerns security.
func TestEveryParameterIsRated(t *testing.T) {
	neutral := []string{"CandidatePoolSize", "SSHSetup", "SSHKeyType", "SSHKeyBits", "MasterAddress"}
	rated := len(statetest.New(t).S.ListSafeguards()) - 1 // autolock is no parameter
	if all := reflect.TypeFor[state.Params]().NumField(); all != rated+len(neutral) {
		t.Errorf("%d parameters, %d in safeguards.go, and %d neutral ones", all, rated, len(neutral))
	}
}

// TestG4ReturnedRole: a node that waits for its role after a recovery, or while it is offline, is
// no candidate in any map. That is no demotion.
func TestG4ReturnedRole(t *testing.T) {
	change := func(c state.NodeChange) func(*statetest.Lab) {
		c.Node = statetest.ID(4)
		return func(l *statetest.Lab) { l.Do(state.KindNodeChange, c) }
	}
	keep := func(*statetest.Lab) {}
	setOffline := change(state.NodeChange{Flags: off()})
	demote := change(state.NodeChange{Flags: &state.FlagPatch{MasterCandidate: new(false)}, StaysOut: new(true)})
	recoverOnce := func(l *statetest.Lab) { l.S = mustRecover(t, l.S, revival(l, 2)) }
	for name, tc := range map[string]struct {
		before, majority func(*statetest.Lab)
		returned         bool
	}{
		"a candidate":                  {keep, keep, false},
		"a candidate, demoted":         {keep, demote, true},
		"a candidate, set offline":     {keep, setOffline, true},
		"offline":                      {setOffline, keep, false},
		"offline, demoted":             {setOffline, demote, false}, // the recovery has ended its claim to the role
		"not promoted again":           {recoverOnce, keep, false},
		"not promoted again, demoted":  {recoverOnce, demote, true},
		"not promoted again, promoted": {recoverOnce, func(l *statetest.Lab) { l.Promote(4) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := staffed(t, state.LevelVerbatim)
			l.Promote(4)
			tc.before(l)
			o := overrule(t, l, func(l *statetest.Lab) { tc.majority(l); dropPerson(l, "bob") })
			var got, want []cluster.NodeID
			for _, r := range l.S.FindReturned(o) {
				if r.Kind == state.ReturnedCandidate {
					got = append(got, r.Node)
				}
			}
			if tc.returned {
				want = append(want, statetest.ID(4))
			}
			if !slices.Equal(got, want) {
				t.Errorf("the role has returned for %v, want %v", got, want)
			}
		})
	}
}
