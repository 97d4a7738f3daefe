package state_test

import (
	"fmt"
	"net/netip"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func nameTeam(i int) string { return fmt.Sprintf("team%02d", i%state.MaxScopes) }

// makeTeamMember returns person i, with five keys and the scope of a team.
func makeTeamMember(i int) state.Admin {
	a := state.Admin{Name: fmt.Sprintf("person%03d", i), Scope: &state.Scope{Tags: []string{nameTeam(i)}}}
	for k := range 5 {
		a.SSH = append(a.SSH, statetest.SSHKey(k, a.Name))
	}
	return a
}

// newFullLab returns a cluster at the limits: 256 people in 32 scopes on 1,000 nodes. Node 2 is
// master capable. The tables are filled directly, because 1,250 commands would take long.
func newFullLab(tb testing.TB) isolationLab {
	l := isolationLab{statetest.New(tb)}
	l.Add(2)
	l.Add(3)
	l.Isolate(3)
	for i := 4; i < 1004; i++ {
		n, id := *l.S.Node(statetest.ID(3)), statetest.Node(i)
		n.UUID, n.Name, n.Addresses, n.HostKeys, n.Tags = id.Node, id.Name, id.Addresses, id.HostKeys, []string{nameTeam(i)}
		n.Server, n.Identity = []cluster.Digest{id.Server}, []cluster.Digest{id.Identity}
		l.S.Nodes[n.UUID] = &n
	}
	for i := range candmap.MaxAllPeople - 1 {
		l.S.Admins = append(l.S.Admins, makeTeamMember(i))
	}
	l.Do(state.KindAdmin, changeAdmin(makeTeamMember(candmap.MaxAllPeople-1)))
	return l
}

func changeAdmin(a state.Admin) state.AdminChange { return state.AdminChange{Name: a.Name, Set: &a} }

func TestLimitsOfPeopleAndScopes(t *testing.T) {
	l := newFullLab(t)
	if m := l.S.HeadMap(); len(m.ScopedPeople) != 256 || len(m.Scopes) != 32 || len(m.ScopeNodes) != 1000 {
		t.Fatalf("%d people, %d scopes, %d nodes", len(m.ScopedPeople), len(m.Scopes), len(m.ScopeNodes))
	}
	t.Logf("map of %d bytes", len(l.S.Head().Payload))
	l.reload()
	l.wantRefused(cluster.CodeConflict, state.KindAdmin, changeAdmin(person("zoe", 1)))

	a := makeTeamMember(0)
	a.Scope.Tags = append(a.Scope.Tags, nameTeam(1))
	l.wantRefused(cluster.CodeConflict, state.KindAdmin, changeAdmin(a))
	a.Scope = &state.Scope{Nodes: []cluster.NodeID{statetest.ID(32)}} // a part of team 0
	l.Do(state.KindAdmin, changeAdmin(a))
	a.SSH = append(a.SSH[1:], statetest.SSHKey(9, a.Name)) // it adds no scope
	l.Do(state.KindAdmin, changeAdmin(a))
}

// fillMap gives people the longest list of origins, until the map has no room for more access.
func (l isolationLab) fillMap() (from []netip.Prefix) {
	for i := range candmap.MaxFrom {
		from = append(from, netip.MustParsePrefix(fmt.Sprintf("2001:db8:1111:2222:3333:4444:5555:1%03d/128", i)))
	}
	empty, next := *l.S, *l.S
	empty.Admins = nil
	full := sort.Search(100, func(people int) bool {
		next.Admins = slices.Clone(l.S.Admins)
		for i := range people {
			next.Admins[i].From = from
		}
		return state.CheckRoomForAccess(&empty, &next) != nil
	})
	for i := range full {
		l.S.Admins[i].From = from
	}
	return from
}

func TestFullMapRefusesOnlyMoreAccess(t *testing.T) {
	l := newFullLab(t)
	from := l.fillMap()
	a := makeTeamMember(100)
	a.From = from[:2]
	l.Do(state.KindAdmin, changeAdmin(a)) // it narrows, although the map grows

	wider, more := a, a
	wider.From, more.SSH = from, append(slices.Clip(a.SSH), statetest.SSHKey(9, a.Name))
	tag := state.NodeChange{Node: statetest.ID(3), AddTags: []string{nameTeam(0)}}
	for name, try := range map[string]func() (state.Result, error){
		"origins": func() (state.Result, error) { return l.Try(state.KindAdmin, changeAdmin(wider)) },
		"key":     func() (state.Result, error) { return l.Try(state.KindAdmin, changeAdmin(more)) },
		"node":    func() (state.Result, error) { return l.Try(state.KindNodeChange, tag) },
	} {
		if _, err := try(); err == nil || !strings.Contains(err.Error(), "room for 64 master candidates") {
			t.Errorf("%s: %v", name, err)
		}
	}
	l.Promote(2)
	l.Isolate(2)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(32), DelTags: []string{nameTeam(0)}})
	l.Do(state.KindAdmin, state.AdminChange{Name: a.Name})
}

// TestNarrowingLeavesRoomForRemovals: one person after another gets a scope of one node.
func TestNarrowingLeavesRoomForRemovals(t *testing.T) {
	l := newFullLab(t)
	l.S.Admins[254].Scope, l.S.Admins[255].Scope = nil, nil
	from := l.fillMap()
	var err error
	for i := 100; i < 160 && err == nil; i++ {
		a := makeTeamMember(i)
		if a.Scope = (&state.Scope{Nodes: []cluster.NodeID{statetest.ID(i)}}); i < 140 {
			l.S.Admins[i] = a // commands would take long
		} else {
			_, err = l.Try(state.KindAdmin, changeAdmin(a))
		}
	}
	if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(cluster.HintOf(err), "--on none") {
		t.Fatalf("further scopes: %v", err)
	}
	bound, nowhere, shared, ending := makeTeamMember(200), makeTeamMember(254), makeTeamMember(255), makeTeamMember(201)
	bound.From, nowhere.Scope, ending.Until = from, new(state.Scope), l.Now.Add(time.Hour)
	l.wantRefused(cluster.CodeConflict, state.KindAdmin, changeAdmin(bound))
	for _, a := range []state.Admin{nowhere, shared, ending} {
		l.Do(state.KindAdmin, changeAdmin(a))
	}
	l.Promote(2)
	l.Isolate(2)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(32), DelTags: []string{nameTeam(0)}})
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(33)})
	l.Do(state.KindAdmin, state.AdminChange{Name: bound.Name})
}

// TestRosterHoldsAllMarks: 256 people with recipient keys, beside all users and certificates of the
// remote API.
func TestRosterHoldsAllMarks(t *testing.T) {
	l := newIsolationLab(t)
	l.S.Admins = nil
	for i := range candmap.MaxAllPeople {
		a := makeTeamMember(i)
		a.Recipient = "age1" + a.Name
		l.S.Admins = append(l.S.Admins, a)
	}
	for i := range state.MaxRAPIUsers {
		name := fmt.Sprintf("user%04d", i)
		l.S.RAPI.Users = append(l.S.RAPI.Users, state.RAPIUser{Name: name})
		l.S.RAPI.Admins = append(l.S.RAPI.Admins, state.RAPIAdmin{Name: name})
	}
	_, roster, err := state.Derive(l.S, l.Now)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(roster.Settings().Access) / candmap.MarkSize; got < 2*candmap.MaxAllPeople+2*state.MaxRAPIUsers {
		t.Errorf("%d marks", got)
	}
}

func BenchmarkChangeWithFullScopes(b *testing.B) {
	l := newFullLab(b)
	c := state.NodeChange{Node: statetest.ID(32), DelTags: []string{nameTeam(0)}}
	for b.Loop() {
		if _, err := state.Propose(l.S, state.KindNodeChange, c, state.Meta{Time: l.Now}); err != nil {
			b.Fatal(err)
		}
	}
}
