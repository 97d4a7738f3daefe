package rapitest

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// AddScopedPeople adds two administrators: alice, who has access to all nodes, and dana, whose access
// is limited to the scope tag:db. Nodes 2 and 3 get the tag db, but node 3 stays master capable, which
// excludes it from the scope.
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
