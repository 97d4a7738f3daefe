package roles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// View holds what the raft leader knows about the voters and candidates. The lists need not be sorted.
type View struct {
	Leader        cluster.NodeID
	MapVoters     []cluster.NodeID // the voters in the newest committed map
	Candidates    []cluster.NodeID // the master candidates in the newest committed map
	RaftVoters    []cluster.NodeID // the voters in raft's newest configuration
	RaftNonvoters []cluster.NodeID

	// CaughtUp reports whether a follower has replicated nearly the whole raft log.
	CaughtUp func(cluster.NodeID) bool

	// Reachable reports whether a node has responded recently. The caller defines "recently", and
	// should allow enough time that a single lost packet does not change the set of voters.
	Reachable func(cluster.NodeID) bool

	// Trouble returns the reason why a responsive node cannot vote, or "" if there is none. Trouble may
	// be nil.
	Trouble func(cluster.NodeID) string
}

// VoterStepKind is the kind of a VoterStep.
type VoterStepKind string

// The kinds of voter steps. VoterNone means that there is no step to take.
const (
	VoterNone    VoterStepKind = ""
	AddNonvoter  VoterStepKind = "add-nonvoter"
	AddVoter     VoterStepKind = "add-voter"
	DemoteRaft   VoterStepKind = "demote-raft" // makes a voter a non-voter
	RemoveRaft   VoterStepKind = "remove-raft"
	SetMapVoters VoterStepKind = "set-map-voters"
)

// The ranks by which master candidates are chosen as voters, the most preferred first.
const (
	rankLeader = iota
	rankMapVoter
	rankRaftVoter
	rankReady
	rankUnreachable
)

// VoterStep is one step towards the desired set of voters. If Blocked is not empty, it explains why a
// necessary step cannot be taken.
type VoterStep struct {
	Kind    VoterStepKind
	Node    cluster.NodeID
	Voters  []cluster.NodeID // the map's new voters, sorted; set only for SetMapVoters
	Blocked string
}

// NextVoters returns the next step towards the desired set of voters, or an empty step if that set has
// been reached. The caller must perform one step at a time, and then call NextVoters again with a new
// View.
//
// The goal is that the largest possible odd number of candidates, at most seven, are voters both in
// raft and in the map. The leader is always one of them. All other candidates are non-voters in raft.
//
// At all times, the map has an odd number of voters, and each of them is also a voter in raft. A
// configuration changes only if a majority of the new configuration is reachable without the departing
// node. A current voter keeps its vote while it is reachable, and also while it is unreachable if no
// node can replace it.
func NextVoters(v View) VoterStep {
	v = v.sorted()
	if !contains(v.Candidates, v.Leader) || !contains(v.RaftVoters, v.Leader) {
		return VoterStep{Blocked: "the leader is not a candidate with a vote in raft"}
	}

	want := v.wanted()
	for _, next := range []func([]cluster.NodeID) (VoterStep, bool){
		v.repairMap, v.removeFormerCandidates, v.addStandby, v.demoteSurplus, v.addVoters, v.updateMapVoters,
	} {
		if s, ok := next(want); ok {
			return s
		}
	}
	return v.explainBlockedStep(want)
}

func (v View) sorted() View {
	for _, list := range []*[]cluster.NodeID{&v.MapVoters, &v.Candidates, &v.RaftVoters, &v.RaftNonvoters} {
		*list = slices.Compact(slices.SortedFunc(slices.Values(*list), state.CompareID))
	}
	return v
}

// answers reports whether a node is up. The leader always is.
func (v View) answers(id cluster.NodeID) bool {
	return id == v.Leader || v.Reachable == nil || v.Reachable(id)
}

// reachable reports whether a node is able to vote, which requires that it responds and is a master
// candidate. The other nodes reject a node that is not a candidate, even if it responds.
func (v View) reachable(id cluster.NodeID) bool {
	return slices.Contains(v.Candidates, id) && v.answers(id)
}

// rank returns a candidate's priority for being chosen as a voter; lower is better. ok is false if the
// node cannot become a voter yet, because it is unreachable or must catch up with the log.
func (v View) rank(id cluster.NodeID) (rank int, ok bool) {
	reachable := v.reachable(id)
	switch {
	case id == v.Leader:
		return rankLeader, true
	case contains(v.MapVoters, id) && reachable:
		return rankMapVoter, true
	case contains(v.RaftVoters, id) && reachable:
		return rankRaftVoter, true
	case contains(v.RaftNonvoters, id) && reachable && (v.CaughtUp == nil || v.CaughtUp(id)):
		return rankReady, true
	case contains(v.MapVoters, id):
		return rankUnreachable, true
	}
	return 0, false
}

// wanted returns the nodes that should be voters, sorted by ID. It picks the largest possible odd
// number of the best-ranked candidates that could vote immediately.
//
// The number of voters does not grow while one of the picked voters is behind on the raft log. Such a
// voter would not know the new voters, and would refuse to vote for them in an election.
func (v View) wanted() []cluster.NodeID {
	var able []cluster.NodeID
	for _, id := range v.Candidates {
		if _, ok := v.rank(id); ok {
			able = append(able, id)
		}
	}

	slices.SortFunc(able, func(a, b cluster.NodeID) int {
		x, _ := v.rank(a)
		y, _ := v.rank(b)
		return cmp.Or(cmp.Compare(x, y), state.CompareID(a, b))
	})

	able = able[:largestOdd(len(able))]
	for len(able) > max(len(v.MapVoters), 1) && slices.ContainsFunc(able, v.lacksLog) {
		able = able[:len(able)-2]
	}

	slices.SortFunc(able, state.CompareID)
	return able
}

// lacksLog reports whether the given node is one of the map's voters and is unreachable or behind on
// the raft log. A node that is only about to become such a voter needs no check, because it has just
// had to catch up with the log.
func (v View) lacksLog(id cluster.NodeID) bool {
	return id != v.Leader && contains(v.MapVoters, id) && (!v.reachable(id) || (v.CaughtUp != nil && !v.CaughtUp(id)))
}

// largestOdd returns the largest odd number that exceeds neither n nor candmap.MaxVoters, or 0 if n is
// less than 1.
func largestOdd(n int) int {
	n = min(n, candmap.MaxVoters)
	if n%2 == 0 {
		n--
	}
	return max(n, 0)
}

// majority reports whether a majority of the voters can be reached.
func (v View) majority(voters []cluster.NodeID) bool { return v.spare(voters) >= 0 }

// spare returns the number of reachable voters in excess of a majority. It is negative if no majority
// is reachable.
func (v View) spare(voters []cluster.NodeID) int {
	up := 0
	for _, id := range voters {
		if v.reachable(id) {
			up++
		}
	}
	return up - len(voters)/2 - 1
}

// Spare returns how many more voters can fail without the loss of a majority, either in the map or in
// raft.
func (v View) Spare() int { return min(v.spare(v.MapVoters), v.spare(v.RaftVoters)) }

// repairMap returns a step that removes from the map's voters any node that is not a voter in raft.
// Such a node might lack the log entries for the maps that it would have to sign.
func (v View) repairMap([]cluster.NodeID) (VoterStep, bool) {
	both := intersect(v.MapVoters, v.RaftVoters)
	if len(both) == len(v.MapVoters) {
		return VoterStep{}, false
	}
	both = v.pick(both)
	return VoterStep{Kind: SetMapVoters, Voters: both}, v.maySetMap(both)
}

// pick selects the largest possible odd number of nodes from voters, preferring the leader and then
// reachable nodes.
func (v View) pick(voters []cluster.NodeID) []cluster.NodeID {
	return pickVoters(voters, v.Leader, v.reachable)
}

// removeFormerCandidates returns a step that removes from raft one node that is not a master candidate
// anymore. It tries unresponsive voters first, then other voters, then non-voters.
func (v View) removeFormerCandidates([]cluster.NodeID) (VoterStep, bool) {
	former := v.deadFirst(subtract(subtract(v.RaftVoters, v.Candidates), v.MapVoters))
	if id, ok := v.findRemovableVoter(former); ok {
		return VoterStep{Kind: RemoveRaft, Node: id}, true
	}
	if gone := subtract(v.RaftNonvoters, v.Candidates); len(gone) > 0 {
		return VoterStep{Kind: RemoveRaft, Node: gone[0]}, true
	}
	return VoterStep{}, false
}

// addStandby returns a step that adds a master candidate that is not in raft yet as a non-voter, so
// that it receives the log.
func (v View) addStandby([]cluster.NodeID) (VoterStep, bool) {
	missing := subtract(subtract(v.Candidates, v.RaftVoters), v.RaftNonvoters)
	if len(missing) == 0 {
		return VoterStep{}, false
	}
	return VoterStep{Kind: AddNonvoter, Node: missing[0]}, true
}

// demoteSurplus returns a step that turns a surplus raft voter into a non-voter. A raft voter is
// surplus if it is neither among the given desired voters nor a voter in the map.
func (v View) demoteSurplus(want []cluster.NodeID) (VoterStep, bool) {
	surplus := v.deadFirst(subtract(subtract(v.RaftVoters, want), v.MapVoters))
	id, ok := v.findRemovableVoter(surplus)
	return VoterStep{Kind: DemoteRaft, Node: id}, ok
}

// addVoters returns a step that makes one of the given nodes a raft voter, provided that a majority of
// the resulting voters is reachable.
func (v View) addVoters(want []cluster.NodeID) (VoterStep, bool) {
	for _, id := range subtract(want, v.RaftVoters) {
		if v.majority(append(slices.Clone(v.RaftVoters), id)) {
			return VoterStep{Kind: AddVoter, Node: id}, true
		}
	}
	return VoterStep{}, false
}

// updateMapVoters returns a step that makes the given nodes the map's voters, once all of these nodes
// are voters in raft.
func (v View) updateMapVoters(want []cluster.NodeID) (VoterStep, bool) {
	if slices.Equal(want, v.MapVoters) || len(subtract(want, v.RaftVoters)) > 0 {
		return VoterStep{}, false
	}
	return VoterStep{Kind: SetMapVoters, Voters: want}, v.maySetMap(want)
}

// maySetMap reports whether a map with these voters can be signed, which needs a majority
// of the old and of the new voters.
func (v View) maySetMap(voters []cluster.NodeID) bool {
	return len(voters) > 0 && v.majority(v.MapVoters) && v.majority(voters)
}

// findRemovableVoter returns the first node in ids that can safely stop being a raft voter, because a majority of
// the remaining voters is reachable.
func (v View) findRemovableVoter(ids []cluster.NodeID) (cluster.NodeID, bool) {
	for _, id := range ids {
		if v.majority(without(v.RaftVoters, id)) {
			return id, true
		}
	}
	return cluster.NodeID{}, false
}

func (v View) deadFirst(ids []cluster.NodeID) []cluster.NodeID {
	return slices.SortedStableFunc(slices.Values(ids), func(a, b cluster.NodeID) int {
		return boolRank(v.answers(a)) - boolRank(v.answers(b))
	})
}

// explainBlockedStep is called when no step can be taken. It returns an empty step if exactly the given
// nodes are already the voters. Otherwise it returns a blocked step that lists the unreachable voters.
func (v View) explainBlockedStep(want []cluster.NodeID) VoterStep {
	if slices.Equal(v.RaftVoters, want) && slices.Equal(v.MapVoters, want) {
		return VoterStep{}
	}
	var down []string
	for _, id := range v.RaftVoters {
		if !v.reachable(id) {
			down = append(down, id.String())
		}
	}
	return VoterStep{Blocked: fmt.Sprintf("a change of the voters is waiting for unreachable voters: %s", strings.Join(down, ", "))}
}

func boolRank(b bool) int {
	if b {
		return 1
	}
	return 0
}

func subtract(a, b []cluster.NodeID) []cluster.NodeID {
	return slices.DeleteFunc(slices.Clone(a), func(id cluster.NodeID) bool { return contains(b, id) })
}

func intersect(a, b []cluster.NodeID) []cluster.NodeID {
	return slices.DeleteFunc(slices.Clone(a), func(id cluster.NodeID) bool { return !contains(b, id) })
}

func without(a []cluster.NodeID, id cluster.NodeID) []cluster.NodeID {
	return subtract(a, []cluster.NodeID{id})
}
