package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// This file finds the ID under which the cluster state keeps the records about a machine.
//
// That ID is normally the UUID of the machine's node. But a node keeps its UUID when other hardware
// replaces its machine, so the state moves the former machine's records to an ID of their own. Code that
// has a fact about a machine therefore notes the node's incarnation too, and asks [Installation] for the
// ID. No other code outside the state derives it.

// Installation identifies the machine that a node had in one incarnation.
type Installation struct {
	Node        cluster.NodeID
	Incarnation uint64
}

// Locate returns the ID under which s keeps the records about the machine. If other hardware has
// replaced this installation, isReplaced is true and the ID is the machine's own. Otherwise it is i.Node.
func (i Installation) Locate(s *State) (id cluster.NodeID, isReplaced bool) {
	if n := s.Node(i.Node); n != nil && n.Incarnation == i.Incarnation {
		return i.Node, false
	}

	// The lists of tombstones and of removed machines are limited separately, so either may lack the ID.
	id = i.OwnID()
	_, hasTombstone := s.WasRemoved(id)
	if hasTombstone || slices.ContainsFunc(s.Revocations.Machines, func(m RemovedMachine) bool { return m.Node == id }) {
		return id, true
	}
	return i.Node, false
}

// HasID reports whether id, taken from a record in the state, is the node's UUID or the ID that the
// machine gets when it is replaced. Unlike Locate, it does not search the state.
func (i Installation) HasID(id cluster.NodeID) bool {
	return id == i.Node || id == i.OwnID()
}

// IdentifyMachine returns the ID by which the administrator dismisses the removed machine whose records s keeps
// under id.
//
// That is normally the ID that the state stores for the dismissal. But if the machine's node had other
// hardware earlier, the stored ID is ambiguous: "noded leave" of releases up to 0.9.0 prints it on every
// machine of the node. The result then includes the incarnation.
func IdentifyMachine(s *State, id cluster.NodeID) string {
	if t, ok := s.WasRemoved(id); ok && t.Incarnation > 1 && len(ListReplacedMachines(s, id, t.Incarnation)) > 0 {
		return remaining.IdentifyInstallation(id, t.Incarnation)
	}
	return remaining.IdentifyMachine(id)
}

// ListReplacedMachines returns the tombstones of the machines that node had before the given incarnation, and
// that other hardware has replaced. The oldest comes first.
func ListReplacedMachines(s *State, node cluster.NodeID, incarnation uint64) (list []Tombstone) {
	for _, t := range s.Removed {
		if t.Incarnation < incarnation && t.UUID == remaining.DeriveMachineID(node, t.Incarnation) {
			list = append(list, t)
		}
	}
	return list
}

// ListOwnMachineIDs returns the IDs of which one is the result of [Installation.OwnID] for the removed machine
// whose records s keeps under id. The state does not say which: a replaced machine is kept under its own
// ID, and the last machine of a removed node under the node's UUID.
func ListOwnMachineIDs(s *State, id cluster.NodeID) []cluster.NodeID {
	if t, ok := s.WasRemoved(id); ok {
		return []cluster.NodeID{id, Installation{id, t.Incarnation}.OwnID()}
	}
	return []cluster.NodeID{id}
}

// OwnID returns the ID that the machine gets when it is replaced. No other installation has it.
func (i Installation) OwnID() cluster.NodeID { return remaining.DeriveMachineID(i.Node, i.Incarnation) }
