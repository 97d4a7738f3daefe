package roles

import (
	"cmp"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/internal/majority"
	"rolekey/masterd/state"
)

// VotersAfterLoss returns the map's voters, sorted, after leaver has lost its
// candidate role. It returns nil if that node is not a voter.
//
// It picks the largest possible odd number of the remaining voters, preferring the leader and then
// reachable nodes. Other candidates are not considered, because they would first have to become voters
// in raft. If no voter is left, the result is just the leader. If reachable is nil, all nodes are
// treated as reachable.
func VotersAfterLoss(current []cluster.NodeID, leaver, leader cluster.NodeID, reachable func(cluster.NodeID) bool) []cluster.NodeID {
	if !contains(current, leaver) {
		return nil
	}
	left := pickVoters(without(current, leaver), leader, reachable)
	if len(left) == 0 { // fall back to the leader, which is a voter in raft but not yet in the map
		return []cluster.NodeID{leader}
	}
	return left
}

func pickVoters(voters []cluster.NodeID, leader cluster.NodeID, reachable func(cluster.NodeID) bool) []cluster.NodeID {
	rank := func(id cluster.NodeID) int {
		switch {
		case id == leader:
			return 0
		case reachable == nil || reachable(id):
			return 1
		}
		return 2
	}

	best := slices.SortedFunc(slices.Values(voters), func(a, b cluster.NodeID) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), state.CompareID(a, b))
	})
	best = best[:largestOdd(len(best))]
	slices.SortFunc(best, state.CompareID)
	return best
}

// CheckLoss refuses to demote leaver if the reachable voters of the map or of raft have no majority
// without it. name returns a node's name for the error message.
func CheckLoss(v View, leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) error {
	if short := majority.View(v).FindShortfall(leaver, name); short != nil {
		return &PrereqError{Class: WrongState, Msg: short.Text, Hint: short.Advise(textform.FormatOfflineCommand("NODE"))}
	}
	return nil
}
