package roles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/state"
)

// VotersAfterLoss returns the map's voters, sorted, after the node in the argument leaver has lost its
// candidate role. It returns nil if that node is not a voter.
//
// It picks the largest possible odd number of the remaining voters, preferring the leader and then
// reachable nodes. Other candidates are not considered, because they would first have to become voters
// in raft. If no voter is left, the result is just the leader. If the callback is nil, all nodes are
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

// CheckLoss refuses to demote the given node if the reachable voters have no majority without it. The
// callback returns a node's name for the error message.
//
// Two sets of voters are checked, each only if it contains the node. The map's voters need a majority
// to sign the map that demotes the node. Raft's voters need a majority because the old configuration
// stays in effect until the node is removed, and the node might not cooperate.
func CheckLoss(v View, leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) error {
	v = v.sorted()
	for _, voters := range [][]cluster.NodeID{v.MapVoters, v.RaftVoters} {
		if !contains(voters, leaver) {
			continue
		}

		need := len(voters)/2 + 1
		var up, down []string
		var why strings.Builder
		for _, id := range without(voters, leaver) {
			if v.reachable(id) {
				up = append(up, string(name(id)))
			} else {
				down = append(down, string(name(id)))
				if v.Trouble != nil && v.Trouble(id) != "" {
					fmt.Fprintf(&why, "; %s: %s", name(id), v.Trouble(id))
				}
			}
		}
		if len(up) >= need {
			continue
		}

		e := refuse(WrongState, "Node %s cannot lose its role now: of %d voters %d must agree without it, and only %d can be reached (%s)%s",
			name(leaver), len(voters), need, len(up), strings.Join(up, ", "), why.String())
		if len(down) == 0 {
			return e.withHint("The voters are being changed. Try again in a moment.")
		}
		return e.withHint("Bring %s back, or first set nodes offline that will not come back: %s",
			strings.Join(down, ", "), textform.FormatOfflineCommand("NODE"))
	}
	return nil
}
