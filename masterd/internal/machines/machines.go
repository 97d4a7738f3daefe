// Package machines finds the ID under which the cluster state keeps the records about a machine.
//
// That ID is normally the UUID of the machine's node. But a node keeps its UUID when other hardware
// replaces its machine, so the state moves the former machine's records to an ID of their own. Code that
// has a fact about a machine therefore notes the node's incarnation too, and asks [Installation] for the
// ID. No other code outside the state derives it.
package machines

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// Installation identifies the machine that a node had in one incarnation.
type Installation struct {
	Node        cluster.NodeID
	Incarnation uint64
}

// Locate returns the ID under which s keeps the records about the machine. If other hardware has
// replaced this installation, isReplaced is true and the ID is the machine's own. Otherwise it is i.Node.
func (i Installation) Locate(s *state.State) (id cluster.NodeID, isReplaced bool) {
	if n := s.Node(i.Node); n != nil && n.Incarnation == i.Incarnation {
		return i.Node, false
	}

	// The lists of tombstones and of removed machines are limited separately, so either may lack the ID.
	id = remaining.DeriveMachineID(i.Node, i.Incarnation)
	_, hasTombstone := s.WasRemoved(id)
	if hasTombstone || slices.ContainsFunc(s.Revocations.Machines, func(m state.RemovedMachine) bool { return m.Node == id }) {
		return id, true
	}
	return i.Node, false
}

// HasID reports whether id, taken from a record in the state, is the node's UUID or the ID that the
// machine gets when it is replaced. Unlike Locate, it does not search the state.
func (i Installation) HasID(id cluster.NodeID) bool {
	return id == i.Node || id == remaining.DeriveMachineID(i.Node, i.Incarnation)
}
