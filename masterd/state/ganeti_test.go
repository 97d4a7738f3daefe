package state_test

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func makeAdoption(mode cluster.GanetiMode) state.GanetiChange {
	return state.GanetiChange{Mode: mode, UUID: statetest.GanetiUUID}
}

func adoptGaneti(l *statetest.Lab, mode cluster.GanetiMode) *statetest.Lab {
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	l.Do(state.KindParamsChange, statetest.GanetiParams(mode))
	l.Do(state.KindGaneti, makeAdoption(mode))
	return l
}

func tryAs(l *statetest.Lab, actor, kind string, body any) error {
	c, err := state.Propose(l.S, kind, body, state.Meta{Time: l.Now, Actor: actor})
	if err != nil {
		return err
	}
	entry, err := state.EncodeCommand(c)
	if err == nil {
		l.Apply(entry)
	}
	return err
}

func makePromotion(l *statetest.Lab, i int) state.NodeChange {
	flags := &state.FlagPatch{MasterCandidate: new(true), Drained: new(false), Offline: new(false)}
	return state.NodeChange{Node: statetest.ID(i), Flags: flags, Keys: new(statetest.Keys(i, int(l.Index))), Candidate: statetest.Cert(i, int(l.Index))}
}

func readGanetiNode(l *statetest.Lab, i int) state.GanetiNode {
	return l.S.Node(statetest.ID(i)).Ganeti
}

func TestAdoptionNeedsItsLevelAndRoot(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGaneti - 1})
	if _, err := l.Try(state.KindGaneti, makeAdoption(cluster.GanetiFull)); err == nil || bytes.Contains(snapshot(t, l.S), []byte("ganeti")) {
		t.Errorf("below the level: %v", err)
	}
	adoptGaneti(l, cluster.GanetiFull)
	if err := tryAs(l, state.GanetiSyncActor, state.KindGaneti, state.GanetiChange{}); cluster.CodeOf(err) != cluster.CodeForbidden {
		t.Errorf("a release by sync: %v", err)
	}
}

// Each conflict is refused during an adoption, and prevents one.
func TestConflictsWithGanetiAreRefused(t *testing.T) {
	params := func(p state.ParamsPatch) any { return state.ParamsChange{Params: p} }
	dana := &state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(9, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	address := &cluster.MasterAddress{Address: netip.MustParsePrefix("192.0.2.9/24"), Netdev: "eth0"}
	full, people := []cluster.GanetiMode{cluster.GanetiFull}, []cluster.GanetiMode{cluster.GanetiPeopleOnly}
	both := slices.Concat(full, people)
	for subject, c := range map[string]struct {
		modes []cluster.GanetiMode
		kind  string
		body  any
	}{
		"--ssh-reach=master":      {both, state.KindParamsChange, params(state.ParamsPatch{SSHReach: new(cluster.ReachMaster)})},
		"--ssh-reach=none":        {full, state.KindParamsChange, params(state.ParamsPatch{SSHReach: new(cluster.ReachNone)})},
		"--ssh-reach=candidates":  {people, state.KindParamsChange, params(state.ParamsPatch{SSHReach: new(cluster.ReachCandidates)})},
		"--ssh-setup=no":          {full, state.KindParamsChange, params(state.ParamsPatch{SSHSetup: new(false)})},
		"--failover-by=master":    {both, state.KindParamsChange, params(state.ParamsPatch{FailoverBy: new(cluster.FailoverByMaster)})},
		"--candidate-pool-size=2": {both, state.KindParamsChange, params(state.ParamsPatch{CandidatePoolSize: new(2)})},
		"a cluster address":       {full, state.KindParamsChange, params(state.ParamsPatch{MasterAddress: address})},
		"scoped root for dana":    {both, state.KindAdmin, state.AdminChange{Name: "dana", Set: dana}},
	} {
		for _, mode := range c.modes {
			l := adoptGaneti(statetest.New(t), mode)
			_, during := l.Try(c.kind, c.body)
			l.Do(state.KindGaneti, state.GanetiChange{})
			l.Do(c.kind, c.body)
			_, before := l.Try(state.KindGaneti, makeAdoption(mode))
			for _, err := range []error{during, before} {
				if err == nil || !strings.Contains(err.Error(), subject) || cluster.HintOf(err) == "" {
					t.Errorf("%s in mode %s: %v", subject, mode, err)
				}
			}
		}
	}
}

func TestTeamFileBringsNoScopeBesideGaneti(t *testing.T) {
	l := adoptGaneti(statetest.New(t), cluster.GanetiPeopleOnly)
	dana := state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(9, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	_, err := l.Try(state.KindAdmins, state.AdminsChange{Set: []state.Admin{dana}, Was: l.S.AdminsVersion()})
	if err == nil || !strings.Contains(err.Error(), "scoped root for dana") {
		t.Error(err)
	}
}

func TestAdoptionNeedsARecoveryKey(t *testing.T) {
	l, g := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}, statetest.Genesis()
	g.Recovery.Threshold, g.Recovery.Keys, g.FeatureLevel = 0, nil, cluster.FeatureLevel
	l.Do(state.KindGenesis, g)
	l.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	if _, err := l.Try(state.KindGaneti, makeAdoption(cluster.GanetiFull)); err == nil || !strings.Contains(err.Error(), "recovery key") {
		t.Error(err)
	}
}

func TestChangeOfModeKeepsTheRecord(t *testing.T) {
	l := adoptGaneti(granting(t), cluster.GanetiPeopleOnly)
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, []int{1, 2}, 3))
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(2, []int{1, 2}))
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Held: new(true)})
	for _, mode := range []cluster.GanetiMode{cluster.GanetiFull, cluster.GanetiPeopleOnly} {
		l.Do(state.KindGaneti, makeAdoption(mode))
		pending := l.S.ListGanetiConflicts()
		l.Do(state.KindParamsChange, statetest.GanetiParams(mode))
		if len(pending) != 1 || len(l.S.ListGanetiConflicts()) > 0 || !readGanetiNode(l, 2).Held || readGanetiNode(l, 3).Role != cluster.GanetiRemoved {
			t.Errorf("%s: conflicts %v, nodes %v %v", mode, pending, readGanetiNode(l, 2), readGanetiNode(l, 3))
		}
	}
}

func TestRemovalFromGanetiRevokesGrants(t *testing.T) {
	for name, undo := range map[string]func(*statetest.Lab){
		"Ganeti adds the node again": func(l *statetest.Lab) { l.Do(state.KindGanetiRoles, statetest.GanetiRoles(3, []int{1}, 2, 3)) },
		"release":                    func(l *statetest.Lab) { l.Do(state.KindGaneti, state.GanetiChange{}) },
	} {
		l, id := adoptGaneti(granting(t), cluster.GanetiFull), statetest.ID(2)
		l.Do(state.KindNodeChange, state.NodeChange{Node: id, AddTags: []string{"db"}})
		issue(l, 2)
		l.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, []int{1}, 2))
		l.Do(state.KindGanetiRoles, statetest.GanetiRoles(2, []int{1}))
		revoked := slices.Contains(l.S.Grants.Trust().Authorities[0].Revoked.Serials, grants.SerialOf(id, 1, 1, "postgres"))
		if !revoked || !l.S.Roster().Node(id).Grants.IsZero() || len(gets(l, 3)) != 1 {
			t.Errorf("revoked: %v; the removed node gets %q, and one that Ganeti never had %q", revoked, gets(l, 2), gets(l, 3))
		}
		if undo(l); len(gets(l, 2)) > 0 {
			t.Errorf("%s gives back %q", name, gets(l, 2))
		}
		if l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{id}}); len(gets(l, 2)) != 2 {
			t.Errorf("%s, confirmed: %q", name, gets(l, 2))
		}
	}
}

func TestGanetiRecordFollowsTheNode(t *testing.T) {
	l, id := adoptGaneti(granting(t), cluster.GanetiFull), statetest.ID(2)
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, []int{1, 2}, 3))
	l.Do(state.KindNodeChange, state.NodeChange{Node: id, Held: new(true)})
	if l.Add(2); readGanetiNode(l, 2) != (state.GanetiNode{Role: cluster.GanetiCandidate, Held: true}) {
		t.Errorf("after a readd: %+v", readGanetiNode(l, 2))
	}
	rename := state.NodeAddress{Node: id, Name: new(statetest.Name(7))}
	if _, err := l.Try(state.KindNodeAddress, rename); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("the rename of a node of Ganeti: %v", err)
	}
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(2, []int{1}))
	if l.Do(state.KindNodeAddress, rename); readGanetiNode(l, 2) != (state.GanetiNode{Role: cluster.GanetiRemoved, Held: true}) {
		t.Errorf("after a rename: %+v", readGanetiNode(l, 2))
	}
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	if l.Add(3); readGanetiNode(l, 3) != (state.GanetiNode{}) {
		t.Errorf("after a removal and a new admission: %+v", readGanetiNode(l, 3))
	}
}

// An old state knows neither the hold of node 2 nor the removal of node 3.
func TestRecoveryUndoesNoHoldAndNoRemoval(t *testing.T) {
	l := adoptGaneti(granting(t), cluster.GanetiFull)
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, []int{1, 2}, 3))
	l.Do(state.KindGanetiReport, state.GanetiReportChange{})
	old, now := l.S, statetest.GanetiRoles(2, []int{1, 2})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Held: new(true)})
	l.Do(state.KindGanetiRoles, now)
	l.S = mustDecode(t, snapshot(t, mustRecover(t, old, revival(l, 1))))
	if !l.S.Ganeti.Report.Time.IsZero() {
		t.Error("the report of the old state still counts")
	}
	for _, when := range []string{"before", "after"} {
		if err := tryAs(l, state.GanetiSyncActor, state.KindNodeChange, makePromotion(l, 2)); err == nil || len(gets(l, 3)) > 0 {
			t.Errorf("%s the first sync: promotion %v, grants %q", when, err, gets(l, 3))
		}
		l.Do(state.KindGanetiRoles, now)
	}
	if l.S.Ganeti.Recovered || readGanetiNode(l, 3).Role != cluster.GanetiRemoved {
		t.Errorf("record %+v, node 3 %+v", l.S.Ganeti, readGanetiNode(l, 3))
	}
}

func TestGanetiRecordOfSnapshotsIsChecked(t *testing.T) {
	l := adoptGaneti(statetest.New(t), cluster.GanetiFull)
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, []int{1}))
	good := snapshot(t, l.S)
	for was, is := range map[string]string{`"mode":"full"`: `"mode":"half"`, `"role":"candidate"`: `"role":"king"`, statetest.GanetiUUID: "a b"} {
		if _, err := state.DecodeSnapshot(bytes.Replace(good, []byte(was), []byte(is), 1)); err == nil {
			t.Errorf("%s is accepted", is)
		}
	}
}

func TestOlderRolesNeedTheirLevelAndRoot(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelOlderGaneti - 1})
	l.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	l.Do(state.KindGaneti, makeAdoption(cluster.GanetiFull))
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(9, []int{1}))
	older := statetest.GanetiRoles(5, []int{1})
	older.Replaces = 9
	if _, err := l.Try(state.KindGanetiRoles, older); err == nil {
		t.Error("accepted below the level")
	}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelOlderGaneti})
	if err := tryAs(l, state.GanetiSyncActor, state.KindGanetiRoles, older); cluster.CodeOf(err) != cluster.CodeForbidden {
		t.Errorf("by sync: %v", err)
	}
	l.Do(state.KindGanetiRoles, older)
	l.Do(state.KindGanetiRoles, statetest.GanetiRoles(6, []int{1}))
	if _, err := l.Try(state.KindGanetiRoles, older); err == nil {
		t.Error("replaces roles that root has not seen")
	}
}

func TestHoldOfMaintenance(t *testing.T) {
	id := statetest.ID(2)
	end := state.NodeChange{Node: id, Held: new(false), Maintenance: true}

	for name, c := range map[string]struct {
		event    func(*statetest.Lab)
		wantHeld bool
	}{
		"root's readd": {func(l *statetest.Lab) { l.Add(2) }, false},
		"readd over RAPI": {func(l *statetest.Lab) {
			r := l.Record(2)
			r.Remote = true
			l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: r})
			n := statetest.Node(2)
			n.Record = r.ID
			n.Incarnation = l.S.NextIncarnation(id)
			l.Do(state.KindNodeAdmit, n)
		}, true},
		"end": {func(l *statetest.Lab) { l.Do(state.KindNodeChange, end) }, false},
		"end after a recovery": {func(l *statetest.Lab) {
			l.S = mustDecode(t, snapshot(t, mustRecover(t, l.S, revival(l, 1))))
			l.Do(state.KindNodeChange, end)
		}, true},
		"end after an older configuration": {func(l *statetest.Lab) {
			older := statetest.GanetiRoles(1, []int{1, 2}, 3)
			older.Replaces = 2
			l.Do(state.KindGanetiRoles, older)
			l.Do(state.KindNodeChange, end)
		}, true},
	} {
		l := adoptGaneti(granting(t), cluster.GanetiFull)
		l.Do(state.KindGanetiRoles, statetest.GanetiRoles(2, []int{1}, 2, 3))
		l.Do(state.KindNodeChange, state.NodeChange{Node: id, Held: new(true), Maintenance: true})
		l.S = mustDecode(t, snapshot(t, l.S))

		c.event(l)
		if got := readGanetiNode(l, 2); got.Held != c.wantHeld {
			t.Errorf("%s: got %+v, want held %t", name, got, c.wantHeld)
		}
	}
}
