package state

import (
	"fmt"
	"slices"

	"rolekey/cluster"
)

// HoldTag marks a node that had the file hold-feature-level when it last answered the master, so
// that the next master knows it, too. It is a tag because all releases can replicate those.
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

// LevelHint says how to get a higher feature level.
func (s *State) LevelHint() string {
	if holders := s.LevelHolders(); len(holders) > 0 {
		return fmt.Sprintf("upgrade rolekey on all nodes, "+
			"and remove /etc/rolekey/hold-feature-level on those that gnt-cluster info names, such as %s", holders[0])
	}
	return "upgrade rolekey on all nodes; gnt-cluster info shows the level"
}
