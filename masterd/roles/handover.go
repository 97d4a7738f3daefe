package roles

import (
	"fmt"
	"slices"

	"rolekey/cluster"
)

// NextHandover returns the next step that is needed before raft leadership can be transferred to the
// given candidate. ready is true if no step is left, because the candidate is a raft voter. An empty
// step with ready false means that the candidate must first catch up with the log.
//
// The steps do not change the map's voters; the new leader adjusts those with NextVoters. The candidate
// is made a voter only if it has nearly the whole log and a majority of the new configuration is
// reachable.
func NextHandover(v View, to cluster.NodeID) (step VoterStep, ready bool) {
	v = v.sorted()
	switch {
	case !contains(v.Candidates, to):
		return VoterStep{Blocked: "it is not a master candidate"}, false
	case !contains(v.RaftVoters, v.Leader):
		return VoterStep{Blocked: "it is not known at the moment whether the leader has a vote"}, false
	case v.Trouble != nil && v.Trouble(to) != "":
		return VoterStep{Blocked: v.Trouble(to)}, false
	case !v.reachable(to):
		return VoterStep{Blocked: "its masterd does not answer the master"}, false
	case contains(v.RaftVoters, to):
		return VoterStep{}, true
	case !contains(v.RaftNonvoters, to):
		return VoterStep{Kind: AddNonvoter, Node: to}, false
	case v.CaughtUp != nil && !v.CaughtUp(to):
		return VoterStep{}, false
	}

	after := append(slices.Clone(v.RaftVoters), to)
	if !v.majority(after) {
		return VoterStep{Blocked: fmt.Sprintf("with its vote, %d of %d voters must answer, but fewer do", len(after)/2+1, len(after))}, false
	}
	return VoterStep{Kind: AddVoter, Node: to}, false
}
