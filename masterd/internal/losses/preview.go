package losses

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// A preview is a state with a change, good only for Compare. It has no new map, so it costs a
// revocation almost no time, and it also exists for a change that the state would refuse.

// PreviewPeople returns the state after a change of people.
func PreviewPeople(s *state.State, c state.AdminsChange, now time.Time) *state.State {
	if len(s.ListReturned()) > 0 { // only the state knows which suspensions the change ends
		c.Was = s.AdminsVersion()
		if command, err := state.Propose(s, state.KindAdmins, c, state.Meta{Time: now}); err == nil {
			next, _ := s.Apply(command, 0, s.MasterTerm) // Propose has checked it
			return next
		}
	}
	next := *s
	names := c.ListNames()
	next.Admins = append(slices.DeleteFunc(slices.Clone(s.Admins), func(a state.Admin) bool { return slices.Contains(names, a.Name) }), c.Set...)
	next.RAPI.Admins = slices.DeleteFunc(slices.Clone(s.RAPI.Admins), func(a state.RAPIAdmin) bool { return slices.Contains(c.Remove, a.Name) })
	return &next
}

// PreviewPerson returns the state in which a person has another record. next is nil for a removal.
func PreviewPerson(s *state.State, name string, next *state.Admin, now time.Time) *state.State {
	if next == nil {
		return PreviewPeople(s, state.AdminsChange{Remove: []string{name}}, now)
	}
	return PreviewPeople(s, state.AdminsChange{Set: []state.Admin{*next}}, now)
}

// PreviewNode returns the state in which a node has another record. next is nil for a removal.
func PreviewNode(s *state.State, id cluster.NodeID, next *state.Node) *state.State {
	with := *s
	with.Nodes = maps.Clone(s.Nodes)
	with.Nodes[id] = next
	if next == nil {
		delete(with.Nodes, id)
	}
	return &with
}
