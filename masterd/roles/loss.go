package roles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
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

// CheckLoss refuses to demote leaver if the reachable voters have no majority without it. name returns a
// node's name for the error message.
//
// Two sets of voters are checked, each only if it contains leaver. The map's voters need a majority to
// sign the map that demotes the node. Raft's voters need a majority because the old configuration stays
// in effect until the node is removed, and the node might not cooperate.
func CheckLoss(s *state.State, v View, leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) error {
	for _, voters := range [][]cluster.NodeID{v.MapVoters, v.RaftVoters} {
		if !slices.Contains(voters, leaver) {
			continue
		}
		voters = slices.Compact(slices.SortedFunc(slices.Values(voters), state.CompareID))

		var up, down []string
		var why strings.Builder
		for _, id := range voters {
			switch {
			case id == leaver:
			case v.reachable(id):
				up = append(up, string(name(id)))
			default:
				down = append(down, string(name(id)))
				if v.Trouble != nil && v.Trouble(id) != "" {
					fmt.Fprintf(&why, "; %s: %s", name(id), v.Trouble(id))
				}
			}
		}

		if need := len(voters)/2 + 1; len(up) < need {
			text := fmt.Sprintf("Node %s cannot lose its role now: of %d voters %d must agree without it, and only %d can be reached (%s)%s",
				name(leaver), len(voters), need, len(up), strings.Join(up, ", "), why.String())
			return &PrereqError{Class: WrongState, Msg: text, Hint: adviseOnShortfall(s, down)}
		}
	}
	return nil
}

// adviseOnShortfall returns the hint for a refusal of CheckLoss. down holds the names of the other voters
// that cannot vote. If Ganeti decides the roles, the hint has Ganeti's command instead of Rolekey's.
func adviseOnShortfall(s *state.State, down []string) string {
	if len(down) == 0 {
		return "The voters are being changed. Try again in a moment."
	}

	command := textform.FormatOfflineCommand("NODE")
	if s.Ganeti != nil {
		command = textform.FormatGanetiOfflineCommand("NODE")
	}
	return fmt.Sprintf("Bring %s back, or first set nodes offline that will not come back: %s", strings.Join(down, ", "), command)
}
