package rapitest

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// AddScopedPeople adds alice without a scope, and dana with the scope tag:db. Nodes 2 and 3 get
// that tag, and node 3 stays master capable.
func (b *Backend) AddScopedPeople() {
	b.mu.Lock()
	b.lab.Isolate(2, "db")
	b.mu.Unlock()
	b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), AddTags: []string{"db"}})
	for i, a := range []state.Admin{{Name: "alice"}, {Name: "dana", Scope: &state.Scope{Tags: []string{"db"}}}} {
		a.SSH = []cluster.SSHKey{statetest.SSHKey(20+i, a.Name)}
		b.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	}
}
