package access

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
)

var modelPeople = []string{"alice", "bob", "carol"}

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
				machine := m.machines[node.Draw(t, "node")]
				machine.planted = append(machine.planted, plantedKey{handWrittenLine, makeKey(name)})
			}
		},
		"delete lines": func(t *rapid.T) { m.machines[node.Draw(t, "node")].planted = nil },
		"gossip":       func(t *rapid.T) { m.deliver(node.Draw(t, "node")) },
		"ask":          func(t *rapid.T) { m.ask(node.Draw(t, "node")) },
		"wait":         func(t *rapid.T) { m.Now = m.Now.Add(days(t)) },
		"confirm":      func(*rapid.T) { m.confirm() },
		"new master":   func(*rapid.T) { m.changeMaster() },
		"":             m.checkList,
	}
}

// checkList checks that every revoked key that works is listed as a key, with an end that is not
// too early, and that nobody with unlimited access is listed. A person who has got an expiry is
// listed for the nodes that have not confirmed it.
func (m *model) checkList(t *rapid.T) {
	list := m.list()
	for _, name := range modelPeople {
		own := list.SelectHolder(remaining.Holder{Kind: remaining.Person, Name: name})
		a := m.S.Admin(name)
		hasExpiry := a != nil && !a.Until.IsZero()
		if !m.isRevoked(name) && !hasExpiry && len(own) > 0 {
			t.Fatalf("%s has access, and is listed: %v", name, own)
		}
		for i, machine := range m.machines {
			key := makeKey(name)
			hasLine := machine.accepts(key, handWrittenLine, m.Now)
			covers := func(e remaining.Entry) bool {
				outlastsKey := e.Credential == remaining.SSHKey && (e.Until == nil || !machine.accepts(key, managedLine, *e.Until))
				return e.Node == statetest.Name(i) && (hasLine || outlastsKey)
			}

			works := hasLine || machine.accepts(key, managedLine, m.Now)
			if m.isRevoked(name) && works && !slices.ContainsFunc(own, covers) {
				t.Fatalf("the key of %s works on node %d: %v", name, i, list)
			}
		}
	}
}

func TestRevokedKeyThatWorksIsListed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		level := rapid.SampledFrom([]int{state.LevelLeaders, state.LevelVerbatim, cluster.MinFeatureLevel, cluster.FeatureLevel}).Draw(t, "level")
		m := newModel(newWorld(t, level))
		for i := 1; i <= 4; i++ {
			m.ask(i)
		}
		t.Repeat(m.listActions())
		for i, machine := range m.machines {
			machine.planted = nil
			m.ask(i)
		}
		if list := m.list(); len(list) > 0 {
			t.Fatalf("all nodes have answered: %v", list)
		}
	})
}
