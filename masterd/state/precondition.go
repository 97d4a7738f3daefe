package state

import (
	"slices"

	"rolekey/cluster"
)

// ErrOutdated says that the precondition of a command does not hold any more.
var ErrOutdated = cluster.Errorf(cluster.CodeConflict, "the node, the voters or the feature level have changed since the change was planned").
	WithHint("nothing was changed; repeat the command")

// Precondition holds the facts on which a change of a node's role was planned. Other commands may alter
// these facts while the job runs, and Propose then refuses the role change. The precondition is not
// written to the raft log.
type Precondition struct {
	Node         cluster.NodeID
	Incarnation  uint64
	FeatureLevel int

	// MapVoters and RaftVoters are the voters in the candidate map and in raft, in any order. Both
	// fields are set if the node is losing the candidate role. The raft leader checks RaftVoters by
	// calling CheckRaftVoters.
	MapVoters, RaftVoters []cluster.NodeID
}

// MakePrecondition returns the precondition for a role change of node: its current incarnation and the
// feature level. It leaves the lists of voters empty.
func (s *State) MakePrecondition(node cluster.NodeID) *Precondition {
	p := &Precondition{Node: node, FeatureLevel: s.FeatureLevel}
	if n := s.Node(node); n != nil {
		p.Incarnation = n.Incarnation
	}
	return p
}

// FindPrecondition returns the precondition of a command's body, or nil.
func FindPrecondition(body any) *Precondition {
	switch c := body.(type) {
	case NodeChange:
		return c.Precondition
	case NodeRemove:
		return c.Precondition
	}
	return nil
}

// CheckRaftVoters returns ErrOutdated if p.RaftVoters is set and differs from present, raft's current
// voters.
func (p *Precondition) CheckRaftVoters(present []cluster.NodeID) error {
	return checkSameVoters(p.RaftVoters, present)
}

// checkState returns ErrOutdated if the node's incarnation, the feature level or the map's voters in s
// are not what p expects. A nil p always passes.
func (p *Precondition) checkState(s *State) error {
	if p == nil {
		return nil
	}
	if now := s.MakePrecondition(p.Node); now.Incarnation != p.Incarnation || now.FeatureLevel != p.FeatureLevel {
		return ErrOutdated
	}
	return checkSameVoters(p.MapVoters, s.Voters())
}

func checkSameVoters(planned, present []cluster.NodeID) error {
	sortIDs := func(ids []cluster.NodeID) []cluster.NodeID { return slices.SortedFunc(slices.Values(ids), CompareID) }
	if len(planned) > 0 && !slices.Equal(sortIDs(planned), sortIDs(present)) {
		return ErrOutdated
	}
	return nil
}
