package access

import (
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/candmap"
	"rolekey/internal/remaining"
	_ "rolekey/internal/testing/seeded"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// machine is what a node really accepts, whatever the master knows.
type machine struct {
	people []candmap.Person
	expiry time.Time
	lines  map[string]bool // people whose keys are in lines that Rolekey did not write
}

func (m *machine) accepts(name string, now time.Time) bool {
	return m.lines[name] || now.Before(m.expiry) && slices.ContainsFunc(m.people, func(p candmap.Person) bool {
		return p.Name == name && (p.Until.IsZero() || now.Before(p.Until))
	})
}

// model runs random histories on machines beside the master's knowledge.
type model struct {
	*world
	machines map[int]*machine
	given    map[string]bool
}

var modelPeople = []string{"alice", "bob", "carol"}

func (m *model) deliver(i int) {
	head := m.S.HeadMap()
	m.machines[i].people, m.machines[i].expiry = head.People, m.Now.Add(head.PeopleLease())
}

func (m *model) ask(i int) {
	m.deliver(i)
	var r rpc.AccessReport
	for _, name := range slices.Sorted(maps.Keys(m.machines[i].lines)) {
		r.RootKeys.Keys = append(r.RootKeys.Keys, rpc.RootKey{Key: makeKey(name)})
	}
	m.report(i, r)
}

func (m *model) isRevoked(name string) bool {
	a := m.S.Admin(name)
	return m.given[name] && (a == nil || a.Expired(m.Now))
}

func (m *model) listActions() map[string]func(*rapid.T) {
	node, person := rapid.IntRange(1, 4), rapid.SampledFrom(modelPeople)
	days := func(t *rapid.T) time.Duration { return time.Duration(rapid.IntRange(0, 40).Draw(t, "days")) * day }
	return map[string]func(*rapid.T){
		"give": func(t *rapid.T) {
			name, ends := person.Draw(t, "name"), days(t)
			m.given[name] = true
			m.give(name, func(a *state.Admin) {
				if ends > 0 && ends < 20*day {
					a.Until = m.Now.Add(ends)
				}
			})
		},
		"take": func(t *rapid.T) { _, _ = m.Try(state.KindAdmin, state.AdminChange{Name: person.Draw(t, "name")}) },
		"lease": func(t *rapid.T) {
			m.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{PeopleLeaseSeconds: new(uint32((day + days(t)) / time.Second))}})
		},
		"add a line": func(t *rapid.T) { // one that is added after the revocation is found by the next report
			if name := person.Draw(t, "name"); m.given[name] && !m.isRevoked(name) {
				m.machines[node.Draw(t, "node")].lines[name] = true
			}
		},
		"delete lines": func(t *rapid.T) { clear(m.machines[node.Draw(t, "node")].lines) },
		"gossip":       func(t *rapid.T) { m.deliver(node.Draw(t, "node")) },
		"ask":          func(t *rapid.T) { m.ask(node.Draw(t, "node")) },
		"wait":         func(t *rapid.T) { m.Now = m.Now.Add(days(t)) },
		"confirm":      func(*rapid.T) { m.confirm() },
		"new master":   func(*rapid.T) { m.changeMaster() },
		"":             m.checkList,
	}
}

// checkList checks that every revoked key that works is listed as a key, with an end that is not
// too early, and that nobody with access is listed.
func (m *model) checkList(t *rapid.T) {
	list := m.list()
	for _, name := range modelPeople {
		own := list.SelectHolder(remaining.Holder{Kind: remaining.Person, Name: name})
		if !m.isRevoked(name) && len(own) > 0 {
			t.Fatalf("%s has access, and is listed: %v", name, own)
		}
		for i, machine := range m.machines {
			if m.isRevoked(name) && machine.accepts(name, m.Now) && !slices.ContainsFunc(own, func(e remaining.Entry) bool {
				return e.Node == statetest.Name(i) && (machine.lines[name] || e.Credential == remaining.SSHKey && (e.Until == nil || !machine.accepts(name, *e.Until)))
			}) {
				t.Fatalf("the key of %s works on node %d: %v", name, i, list)
			}
		}
	}
}

func TestRevokedKeyThatWorksIsListed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		level := rapid.SampledFrom([]int{state.LevelLeaders, state.LevelVerbatim}).Draw(t, "level")
		m := &model{newWorld(t, level), map[int]*machine{}, map[string]bool{"alice": true, "bob": true}}
		for i := 1; i <= 4; i++ {
			m.machines[i] = &machine{lines: map[string]bool{}}
			m.ask(i)
		}
		t.Repeat(m.listActions())
		for i, machine := range m.machines {
			clear(machine.lines)
			m.ask(i)
		}
		if list := m.list(); len(list) > 0 {
			t.Fatalf("all nodes have answered: %v", list)
		}
	})
}
