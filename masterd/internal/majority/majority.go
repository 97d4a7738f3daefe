// Package majority decides whether the voters keep a working majority if one of them loses its role.
package majority

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// View has the fields of roles.View, which documents them, so that a roles.View can be converted to it.
type View struct {
	Leader        cluster.NodeID
	MapVoters     []cluster.NodeID
	Candidates    []cluster.NodeID
	RaftVoters    []cluster.NodeID
	RaftNonvoters []cluster.NodeID
	CaughtUp      func(cluster.NodeID) bool
	Reachable     func(cluster.NodeID) bool
	Trouble       func(cluster.NodeID) string
}

// Answers reports whether a node is up. The leader always is.
func (v View) Answers(id cluster.NodeID) bool {
	return id == v.Leader || v.Reachable == nil || v.Reachable(id)
}

// CanVote reports whether a node is able to vote, which requires that it responds and is a master
// candidate. The other nodes reject a node that is not a candidate, even if it responds.
func (v View) CanVote(id cluster.NodeID) bool {
	return slices.Contains(v.Candidates, id) && v.Answers(id)
}

// Shortfall explains why a node cannot lose its role.
type Shortfall struct {
	Text string
	down []string // names of the other voters that cannot vote
}

// FindShortfall returns nil if the reachable voters have a majority without leaver. name returns a node's
// name for the messages.
//
// Two sets of voters are checked, each only if it contains leaver. The map's voters need a majority to
// sign the map that demotes the node. Raft's voters need a majority because the old configuration stays
// in effect until the node is removed, and the node might not cooperate.
func (v View) FindShortfall(leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) *Shortfall {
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
			case v.CanVote(id):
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
			return &Shortfall{Text: text, down: down}
		}
	}
	return nil
}

// Advise returns the hint for the refusal. offlineCommand is the command that sets a master candidate
// offline in this cluster.
func (s *Shortfall) Advise(offlineCommand string) string {
	if len(s.down) == 0 {
		return "The voters are being changed. Try again in a moment."
	}
	return fmt.Sprintf("Bring %s back, or first set nodes offline that will not come back: %s", strings.Join(s.down, ", "), offlineCommand)
}
