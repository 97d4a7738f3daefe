package health

import (
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// obstacles lists the conditions that keep verify from checking a node or its masterd.
var obstacles = []Condition{
	Unreachable, TooSlow, Stale, Locked, MasterdDown, NotJoined, Offline,
}

// listMissed returns the present names of the nodes that the verify job r could not check. It omits a
// node that still has one of the obstacles, because the status has a finding about that node.
func listMissed(r *state.VerifyResult, h *Assessment) (names []string) {
	// A job that ended below feature level state.LevelLastVerify marks no node as missed, so consult its
	// findings, too.
	hadObstacle := map[string]bool{}
	for _, f := range r.Findings {
		if slices.Contains(obstacles, Condition(f.Code)) {
			for _, name := range f.ListNames(finding.KindNode) {
				hadObstacle[name] = true
			}
		}
	}

	for _, was := range r.Nodes {
		n := findMember(h.State, was)
		isMissed := n != nil && (was.Missed || hadObstacle[string(was.Name)])
		if isMissed && !slices.ContainsFunc(obstacles, h.FindNode(n.UUID).Has) {
			names = append(names, string(n.Name))
		}
	}
	return names
}

// findMember returns the node of s that was refers to. It returns nil if that node has been removed, even
// if it was added again.
func findMember(s *state.State, was state.VerifyNode) *state.Node {
	if n := s.Node(was.ID); n != nil && n.CTime.Equal(was.Added) {
		return n
	}
	return nil
}
