package state_test

import (
	"fmt"
	"testing"

	"rolekey/candmap"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// copyNode adds copies of a node until the state has this many nodes.
func copyNode(s *state.State, node, total int) {
	for i := len(s.Nodes) + 1; i <= total; i++ {
		n := *s.Node(statetest.ID(node))
		n.UUID = statetest.ID(i)
		s.Nodes[n.UUID] = &n
	}
}

func TestEachInconsistencyIsRefused(t *testing.T) {
	regular := statetest.ID(2)
	addTags := func(s *state.State, count int) {
		for i := range count {
			s.Nodes[regular].Tags = append(s.Nodes[regular].Tags, fmt.Sprintf("tag%04d", i))
		}
	}

	for name, c := range map[string]struct {
		edit    func(*state.State)
		isValid bool
	}{
		"no parameters":            {func(s *state.State) { s.Params = state.Params{} }, false},
		"the most nodes":           {func(s *state.State) { copyNode(s, 2, state.MaxNodes) }, true},
		"too many nodes":           {func(s *state.State) { copyNode(s, 2, state.MaxNodes+1) }, false},
		"a nil node":               {func(s *state.State) { s.Nodes[regular] = nil }, false},
		"a misfiled node":          {func(s *state.State) { s.Nodes[regular].UUID = statetest.ID(3) }, false},
		"keys without the role":    {func(s *state.State) { s.Nodes[regular].Keys = s.Nodes[s.Master].Keys }, false},
		"the most tags":            {func(s *state.State) { addTags(s, s.MaxTags()) }, true},
		"too many tags":            {func(s *state.State) { addTags(s, s.MaxTags()+1) }, false},
		"an unknown master":        {func(s *state.State) { s.Master = statetest.ID(3) }, false},
		"a regular master":         {func(s *state.State) { s.Master = regular }, false},
		"two voters":               {func(s *state.State) { copyNode(s, 1, 3) }, false},
		"the most voters":          {func(s *state.State) { copyNode(s, 1, candmap.MaxVoters+1) }, true},
		"too many voters":          {func(s *state.State) { copyNode(s, 1, candmap.MaxVoters+3) }, false},
		"a next CA without a key":  {func(s *state.State) { s.CA.Next = &state.NextCA{} }, false},
		"a nameless administrator": {func(s *state.State) { s.Admins = []state.Admin{{}} }, false},
		"an empty shared key":      {func(s *state.State) { s.Shared = []state.SharedKey{{}} }, false},
	} {
		l := statetest.New(t)
		l.Add(2)
		c.edit(l.S)
		if err := state.CheckConsistency(l.S); (err == nil) != c.isValid {
			t.Errorf("%s: got the error %v, want valid: %t", name, err, c.isValid)
		}
	}
}

func TestNoMapWithoutClusterOrRoster(t *testing.T) {
	for name, edit := range map[string]func(*state.State){
		"no cluster":      func(s *state.State) { s.Cluster = state.New().Cluster; s.Chain = nil },
		"a nameless node": func(s *state.State) { s.Nodes[s.Master].Name = "" },
	} {
		l := statetest.New(t)
		edit(l.S)
		if m, _, err := state.Derive(l.S, l.Now); err == nil {
			t.Errorf("%s: got the map %+v, want an error", name, m)
		}
	}
}
