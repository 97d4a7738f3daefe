package rapi

import (
	"net/http"
	"slices"

	"github.com/gorilla/mux"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// getScope describes the nodes that an administrator's scope currently selects.
func (a *api) getScope(r *http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	name := mux.Vars(r)["name"]
	p := s.Admin(name)
	if p == nil || p.Scope == nil {
		return nil, cluster.Errorf(cluster.CodeNotFound, "there is no administrator %.64s with a scope", name)
	}
	return ops.DescribePresentScope(s, p, a.now()), nil
}

// describeMapScopes summarizes the scopes in m. A scope is a set of nodes to which an administrator's
// access is limited. The summary lists the nodes that belong to any scope, and how many people and
// nodes each scope has. It is nil if m does not use scopes at all.
func describeMapScopes(s *state.State, m *candmap.Map) *wire.MapScopes {
	if len(m.ScopeNodes)+len(m.ScopedPeople) == 0 {
		return nil
	}

	out := &wire.MapScopes{Nodes: []cluster.Name{}, Sets: make([]wire.MapScope, len(m.Scopes))}
	for _, id := range m.ScopeNodes {
		out.Nodes = append(out.Nodes, s.Node(id).Name)
	}
	slices.Sort(out.Nodes)

	for i, p := range m.ScopedPeople {
		set := &out.Sets[p.Scope]
		set.People++
		if set.People == 1 {
			set.Nodes = len(m.ListNodesOf(&m.ScopedPeople[i]))
		}
	}
	return out
}
