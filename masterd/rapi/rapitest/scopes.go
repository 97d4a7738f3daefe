package rapitest

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// AddScopedPeople adds two administrators. alice has access to all nodes, and dana only to nodes with
// the tag db. Nodes 2 and 3 get that tag. dana still has no access to node 3, because that node stays
// master capable.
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
