package roles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// VotersAfterLoss returns the sorted voters for the map in which leaver loses its candidate role, or
// nil if leaver is not among the current voters.
//
// It picks the largest possible odd number of the other current voters, because a new voter would first
// need a vote in raft. It prefers the leader, and then reachable nodes. If no voter is left, it returns
// just the leader. A nil reachable treats all nodes as reachable.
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

// CheckLoss refuses to demote leaver if it is a voter, in the map or in raft, and the other reachable
// voters there do not form a majority. A majority of the map's old voters must sign the map that
// demotes the node. Raft's old configuration stays in effect until the node is removed from it, and the
// node might not cooperate. name returns a node's name for the error message.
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
		return e.withHint("Bring %s back, or first set nodes offline that will not come back: "+
			"gnt-node modify --offline=yes --auto-promote NODE", strings.Join(down, ", "))
	}
	return nil
}
