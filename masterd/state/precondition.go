package state

import (
	"slices"

	"rolekey/cluster"
)

// ErrOutdated says that the precondition of a command does not hold any more.
var ErrOutdated = cluster.Errorf(cluster.CodeConflict, "the node, the voters or the feature level have changed since the change was planned").
	WithHint("nothing was changed; repeat the command")

// Premise is what the plan of a role change relies on, and what may change beside the running job.
// Propose refuses the command if it does not hold. It is not part of the log.
type Premise struct {
	Node         cluster.NodeID
	Incarnation  uint64
	FeatureLevel int

	// The voters, in any order, if the node loses its role. The leader compares those of raft.
	MapVoters, RaftVoters []cluster.NodeID
}

// MakePremise returns the precondition of a plan for a node, without the voters.
func (s *State) MakePremise(node cluster.NodeID) *Premise {
	p := &Premise{Node: node, FeatureLevel: s.FeatureLevel}
	if n := s.Node(node); n != nil {
		p.Incarnation = n.Incarnation
	}
	return p
}

// FindPremise returns the precondition of a command's body, or nil.
func FindPremise(body any) *Premise {
	switch c := body.(type) {
	case NodeChange:
		return c.Premise
	case NodeRemove:
		return c.Premise
	}
	return nil
}

// CheckRaftVoters returns ErrOutdated if the plan relies on other voters in raft.
func (p *Premise) CheckRaftVoters(present []cluster.NodeID) error {
	return checkSameVoters(p.RaftVoters, present)
}

// checkState returns ErrOutdated if the plan relies on something that the state does not say.
func (p *Premise) checkState(s *State) error {
	if p == nil {
		return nil
	}
	if now := s.MakePremise(p.Node); now.Incarnation != p.Incarnation || now.FeatureLevel != p.FeatureLevel {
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
