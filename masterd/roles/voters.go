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

// View is the leader's knowledge about the voters. The lists need not be sorted.
type View struct {
	Leader        cluster.NodeID
	MapVoters     []cluster.NodeID // the voters in the newest committed map
	Candidates    []cluster.NodeID // the candidates in that map
	RaftVoters    []cluster.NodeID // the voters in raft's newest configuration
	RaftNonvoters []cluster.NodeID
	// CaughtUp reports whether another server has nearly the whole log.
	CaughtUp func(cluster.NodeID) bool
	// Reachable reports whether a node has answered recently. The caller defines
	// "recently"; a single lost packet should not move a vote.
	Reachable func(cluster.NodeID) bool
	// Trouble returns why a node cannot vote although it answers, or "". It may be nil.
	Trouble func(cluster.NodeID) string
}

// VoterStepKind is the kind of a VoterStep.
type VoterStepKind string

// The kinds of steps; VoterNone is that of no step.
const (
	VoterNone    VoterStepKind = ""
	AddNonvoter  VoterStepKind = "add-nonvoter"
	AddVoter     VoterStepKind = "add-voter"
	DemoteRaft   VoterStepKind = "demote-raft" // makes a voter a non-voter
	RemoveRaft   VoterStepKind = "remove-raft"
	SetMapVoters VoterStepKind = "set-map-voters"
)

// The ranks of candidates for a vote, the best first.
const (
	rankLeader = iota
	rankMapVoter
	rankRaftVoter
	rankReady
	rankUnreachable
)

// VoterStep is one step towards the right set of voters. Blocked says why a necessary
// step cannot be done.
type VoterStep struct {
	Kind    VoterStepKind
	Node    cluster.NodeID
	Voters  []cluster.NodeID // for SetMapVoters; sorted
	Blocked string
}

// NextVoters returns the next step towards the right set of voters, or no step if it is
// reached. Do one step at a time, and call NextVoters again with a new view.
//
// The goal is the largest odd number of candidates, at most seven, that vote both in raft
// and in the map. The leader is always among them. All other candidates are non-voters in
// raft.
//
// At any time the map's voters are also voters in raft, and their number is odd. A
// configuration changes only if a majority of the new one can be reached without the node
// that leaves. Current voters keep their vote as long as they can be reached, and also
// when they cannot, if no node can replace them.
func NextVoters(v View) VoterStep {
	v = v.sorted()
	if !contains(v.Candidates, v.Leader) || !contains(v.RaftVoters, v.Leader) {
		return VoterStep{Blocked: "the leader is not a candidate with a vote in raft"}
	}
	want := v.wanted()
	for _, next := range []func([]cluster.NodeID) (VoterStep, bool){
		v.repairMap, v.removeFormerCandidates, v.addStandby, v.demoteSurplus, v.addVoters, v.moveMap,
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

// reachable reports whether a node is able to vote. The other nodes refuse one that is
// not a candidate, even if it answers.
func (v View) reachable(id cluster.NodeID) bool {
	return contains(v.Candidates, id) && v.answers(id)
}

// rank orders candidates for a vote; a lower rank is better. ok is false for a node that
// cannot vote yet, because it is unreachable or must catch up.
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

// wanted returns the sorted nodes that should vote: the best of those that could vote at
// once, in the largest odd number. That number does not rise while one of them lacks the log: such a
// voter does not know the new ones, and would refuse them its vote.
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

// lacksLog reports whether a voter of the map is behind. The others have just caught up to get their votes.
func (v View) lacksLog(id cluster.NodeID) bool {
	return id != v.Leader && contains(v.MapVoters, id) && (!v.reachable(id) || (v.CaughtUp != nil && !v.CaughtUp(id)))
}

// largestOdd returns the largest odd number up to n and to the limit of voters.
func largestOdd(n int) int {
	n = min(n, candmap.MaxVoters)
	if n%2 == 0 {
		n--
	}
	return max(n, 0)
}

// majority reports whether a majority of the voters can be reached.
func (v View) majority(voters []cluster.NodeID) bool { return v.spare(voters) >= 0 }

// spare returns how many of the voters that can be reached are not needed for a majority.
func (v View) spare(voters []cluster.NodeID) int {
	up := 0
	for _, id := range voters {
		if v.reachable(id) {
			up++
		}
	}
	return up - len(voters)/2 - 1
}

// Spare returns how many more voters may fail before nothing can be decided.
func (v View) Spare() int { return min(v.spare(v.MapVoters), v.spare(v.RaftVoters)) }

// repairMap repairs a map with a voter that is not a voter in raft. Such a node may not
// have the log entries that it would have to sign.
func (v View) repairMap([]cluster.NodeID) (VoterStep, bool) {
	both := intersect(v.MapVoters, v.RaftVoters)
	if len(both) == len(v.MapVoters) {
		return VoterStep{}, false
	}
	both = v.pick(both)
	return VoterStep{Kind: SetMapVoters, Voters: both}, v.maySetMap(both)
}

// pick returns the largest odd number of the voters: the leader first, then the reachable
// ones.
func (v View) pick(voters []cluster.NodeID) []cluster.NodeID {
	return pickVoters(voters, v.Leader, v.reachable)
}

// removeFormerCandidates removes nodes from raft that are no longer candidates. Voters come
// first, and among them those that do not answer; then the non-voters.
func (v View) removeFormerCandidates([]cluster.NodeID) (VoterStep, bool) {
	former := v.deadFirst(subtract(subtract(v.RaftVoters, v.Candidates), v.MapVoters))
	if id, ok := v.mayLeave(former); ok {
		return VoterStep{Kind: RemoveRaft, Node: id}, true
	}
	if gone := subtract(v.RaftNonvoters, v.Candidates); len(gone) > 0 {
		return VoterStep{Kind: RemoveRaft, Node: gone[0]}, true
	}
	return VoterStep{}, false
}

// addStandby makes a candidate that is missing in raft a non-voter, so that it receives
// the log.
func (v View) addStandby([]cluster.NodeID) (VoterStep, bool) {
	missing := subtract(subtract(v.Candidates, v.RaftVoters), v.RaftNonvoters)
	if len(missing) == 0 {
		return VoterStep{}, false
	}
	return VoterStep{Kind: AddNonvoter, Node: missing[0]}, true
}

// demoteSurplus takes the raft vote from a node that should not vote and does not vote in
// the map.
func (v View) demoteSurplus(want []cluster.NodeID) (VoterStep, bool) {
	surplus := v.deadFirst(subtract(subtract(v.RaftVoters, want), v.MapVoters))
	id, ok := v.mayLeave(surplus)
	return VoterStep{Kind: DemoteRaft, Node: id}, ok
}

// addVoters gives a raft vote to a node that should vote.
func (v View) addVoters(want []cluster.NodeID) (VoterStep, bool) {
	for _, id := range subtract(want, v.RaftVoters) {
		if v.majority(append(slices.Clone(v.RaftVoters), id)) {
			return VoterStep{Kind: AddVoter, Node: id}, true
		}
	}
	return VoterStep{}, false
}

// moveMap sets the map's voters to the wanted ones, when all of them vote in raft.
func (v View) moveMap(want []cluster.NodeID) (VoterStep, bool) {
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

// mayLeave returns the first node without which a majority of raft's remaining voters can
// be reached.
func (v View) mayLeave(ids []cluster.NodeID) (cluster.NodeID, bool) {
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

// explainBlockedStep returns the reason if a step is necessary but none can be done.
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
