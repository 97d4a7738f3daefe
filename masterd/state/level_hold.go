package state

import (
	"fmt"
	"slices"

	"rolekey/cluster"
)

// HoldTag is the tag for nodes that keep the feature level from rising. A node has the tag if the file
// hold-feature-level existed on the node at its last response to the master. This information is
// replicated so that the next master has it too. A tag is used because all releases can replicate tags.
const HoldTag = "rolekey:hold-feature-level"

// HoldsLevel reports whether the node keeps the feature level from rising.
func (n *Node) HoldsLevel() bool { return slices.Contains(n.Tags, HoldTag) }

// LevelHolders returns the names of the nodes that keep the feature level from rising.
func (s *State) LevelHolders() []cluster.Name {
	names := []cluster.Name{}
	for _, n := range s.SortedNodes() {
		if n.HoldsLevel() {
			names = append(names, n.Name)
		}
	}
	return names
}

// LevelHint returns a hint that tells the user how to raise the cluster's feature level.
func (s *State) LevelHint() string {
	if holders := s.LevelHolders(); len(holders) > 0 {
		return fmt.Sprintf("upgrade rolekey on all nodes, "+
			"and remove /etc/rolekey/hold-feature-level on those that gnt-cluster info names, such as %s", holders[0])
	}
	return "upgrade rolekey on all nodes; gnt-cluster info shows the level"
}
