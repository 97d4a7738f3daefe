package state_test

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// ganetiModel is what the commands so far must have made of the record.
type ganetiModel struct {
	*statetest.Lab
	serial int64
	roles  map[int]cluster.GanetiRole
	held   map[int]bool
}

func drawMember(t *rapid.T) int { return rapid.IntRange(2, 3).Draw(t, "node") }

func (m *ganetiModel) storeRoles(t *rapid.T) {
	serial, lists, next := m.serial+rapid.Int64Range(-1, 2).Draw(t, "step"), map[cluster.GanetiRole][]int{cluster.GanetiCandidate: {1}}, map[int]cluster.GanetiRole{}
	for i := 2; i <= 4; i++ { // node 4 is no member
		role := rapid.SampledFrom([]cluster.GanetiRole{cluster.GanetiCandidate, cluster.GanetiRegular, ""}).Draw(t, "role")
		if lists[role], next[i] = append(lists[role], i), role; role == "" && m.roles[i] != "" {
			next[i] = cluster.GanetiRemoved
		}
	}
	roles := statetest.GanetiRoles(serial, lists[cluster.GanetiCandidate], lists[cluster.GanetiRegular]...)
	if rapid.IntRange(0, 9).Draw(t, "foreign") == 0 {
		roles.UUID = "another"
	}
	err := tryAs(m.Lab, state.GanetiSyncActor, state.KindGanetiRoles, roles)
	if want := serial >= m.serial && roles.UUID == statetest.GanetiUUID; (err == nil) != want {
		t.Fatalf("%+v after serial %d: %v", roles, m.serial, err)
	} else if want {
		m.serial, m.roles = serial, next
	}
}

func (m *ganetiModel) changeRoleAsSync(t *rapid.T) {
	i := drawMember(t)
	change, want := makePromotion(m.Lab, i), m.roles[i] == cluster.GanetiCandidate && !m.held[i]
	if m.S.Node(change.Node).Flags.MasterCandidate {
		change, want = state.NodeChange{Node: change.Node, Flags: &state.FlagPatch{MasterCandidate: new(false)}}, m.roles[i] != cluster.GanetiCandidate
	}
	change.Held = new(false) // it has no effect for sync
	if err := tryAs(m.Lab, state.GanetiSyncActor, state.KindNodeChange, change); (err == nil) != want {
		t.Fatalf("node %d is %q, held %v: %v", i, m.roles[i], m.held[i], err)
	}
}

func (m *ganetiModel) changeRoleAsRoot(t *rapid.T) {
	i, demotes := drawMember(t), rapid.Bool().Draw(t, "demotes")
	change := makePromotion(m.Lab, i)
	if demotes {
		change = state.NodeChange{Node: change.Node, Flags: &state.FlagPatch{MasterCandidate: new(false)}}
	}
	change.Held, m.held[i] = &demotes, demotes
	m.Do(state.KindNodeChange, change)
}

func (m *ganetiModel) reloadSnapshot(t *rapid.T) {
	saved := snapshot(t, m.S)
	if m.S = mustDecode(t, saved); !bytes.Equal(snapshot(t, m.S), saved) {
		t.Fatal("the snapshot has changed")
	}
}

func (m *ganetiModel) compareRecord(t *rapid.T) {
	for i := 2; i <= 3; i++ {
		got, want := readGanetiNode(m.Lab, i), state.GanetiNode{Role: m.roles[i], Held: m.held[i]}
		if got != want || got.Role == cluster.GanetiRemoved && !m.S.Roster().Node(statetest.ID(i)).Grants.IsZero() {
			t.Fatalf("node %d is %+v, want %+v; it gets %q", i, got, want, gets(m.Lab, i))
		}
	}
}

func TestGanetiRecordHoldsForEveryHistory(t *testing.T) {
	start := adoptGaneti(granting(t), cluster.GanetiFull)
	rapid.Check(t, func(t *rapid.T) {
		m := &ganetiModel{Lab: &statetest.Lab{TB: t, S: start.S, Now: start.Now, Index: start.Index, Term: 1}, held: map[int]bool{}}
		t.Repeat(map[string]func(*rapid.T){
			"roles": m.storeRoles, "sync": m.changeRoleAsSync, "root": m.changeRoleAsRoot, "snapshot": m.reloadSnapshot, "": m.compareRecord,
			"report": func(*rapid.T) { m.Do(state.KindGanetiReport, state.GanetiReportChange{}) },
		})
	})
}
