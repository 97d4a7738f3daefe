package roles

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// A preview is a copy of the state with a change applied, and is only suitable as input to Compare. It
// normally derives no new map, so it adds almost no delay to a revocation. A preview can also be made
// for a change that the state would refuse.

// PreviewPeople returns a copy of s with the change c applied to its administrators, for use with
// Compare.
func PreviewPeople(s *state.State, c state.AdminsChange, now time.Time) *state.State {
	if len(s.ListReturned()) > 0 {
		// The cluster was recovered from older data, so some revoked access has come back and may be
		// suspended. The change may lift such a suspension. Only package state can determine that, so
		// apply the real command.
		c.Was = s.AdminsVersion()
		if command, err := state.Propose(s, state.KindAdmins, c, state.Meta{Time: now}); err == nil {
			next, _ := s.Apply(command, 0, s.MasterTerm) // Propose has already validated the command
			return next
		}
	}
	next := *s
	names := c.ListNames()
	next.Admins = append(slices.DeleteFunc(slices.Clone(s.Admins), func(a state.Admin) bool { return slices.Contains(names, a.Name) }), c.Set...)
	next.RAPI.Admins = slices.DeleteFunc(slices.Clone(s.RAPI.Admins), func(a state.RAPIAdmin) bool { return slices.Contains(c.Remove, a.Name) })
	return next.DropRevokedRecipients(s, now)
}

// PreviewPerson returns a copy of s, for use with Compare, in which the named person has the given
// record. If the record is nil, the person is removed.
func PreviewPerson(s *state.State, name string, next *state.Admin, now time.Time) *state.State {
	if next == nil {
		return PreviewPeople(s, state.AdminsChange{Remove: []string{name}}, now)
	}
	return PreviewPeople(s, state.AdminsChange{Set: []state.Admin{*next}}, now)
}

// PreviewNode returns a copy of s, for use with Compare, in which one node's record is replaced by the
// given record. If that record is nil, the node is removed.
func PreviewNode(s *state.State, id cluster.NodeID, next *state.Node) *state.State {
	with := *s
	with.Nodes = maps.Clone(s.Nodes)
	with.Nodes[id] = next
	if next == nil {
		delete(with.Nodes, id)
	}
	return &with
}
