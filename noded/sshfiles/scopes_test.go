package sshfiles

import (
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/sshkeys"
)

// followScope writes the files for a map in which a person is limited to one of the nodes 1 and 2.
// This machine is node 1.
func (m *machine) followScope(p candmap.Person, node int, others ...candmap.Person) *candmap.View {
	m.t.Helper()
	next := ct.Map(3)
	ct.SetPeople(next, others...)
	ct.SetScopeNodes(next, ct.NodeID(1), ct.NodeID(2))
	next.AddScopedPerson(p, next.ScopeNodes[node-1:node])
	v := &candmap.View{Map: ct.Verified(next, 3), Roster: ct.Roster(1, 2, 3)}
	m.must(m.Authorize(m.t.Context(), v, fresh()))
	return v
}

func (m *machine) admits(p candmap.Person) bool {
	return strings.Contains(m.read(m.keys), keyLine(p.SSH[0]))
}

func TestScopedPersonIsAdmittedInScopeOnly(t *testing.T) {
	m, expired := newMachine(t), bob
	expired.Until = candmap.Stamp(time.Now().Add(-time.Minute))
	for _, c := range []struct {
		person candmap.Person
		node   int
		want   bool
	}{{bob, 2, false}, {bob, 1, true}, {expired, 1, false}, {bob, 1, true}, {bob, 2, false}} {
		v := m.followScope(c.person, c.node)
		if m.admits(bob) != c.want || (len(m.ListWorkingKeys(v, fresh())) == 1) != c.want {
			t.Errorf("scope on node %d, until %s:\n%s", c.node, c.person.Until, m.read(m.keys))
		}
	}
}

func TestLinesAreDisabledOutsideScope(t *testing.T) {
	m, q := newMachine(t), askToDisable(bob.SSH[0])
	v := m.followScope(bob, 2)
	m.write(m.keys, m.read(m.keys)+keyLine(bob.SSH[0])+"\n")
	m.wantDisabled(v, q, lastKey)
	m.wantDisabled(m.followScope(bob, 1, alice), q, stillListed)
	m.wantDisabled(m.followScope(bob, 2, alice), q, "")
}

// A line that an earlier cluster has left stays only while nobody else can log in.
func TestKeptLineEndsOutsideScope(t *testing.T) {
	m := newMachine(t)
	m.follow(bob)
	kept := sshkeys.KeptBlock(ct.NodeID(77), sshkeys.Owner{Cluster: ct.Cluster}.ListPersonLines([]byte(m.read(m.keys)), time.UTC))
	m.write(m.keys, string(kept.Bytes()))
	if m.followScope(bob, 2); !m.admits(bob) {
		t.Errorf("the last key is gone:\n%s", m.read(m.keys))
	}
	if m.followScope(bob, 2, alice); m.admits(bob) {
		t.Errorf("bob is admitted:\n%s", m.read(m.keys))
	}
}
