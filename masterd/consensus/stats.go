package consensus

import (
	"strings"

	"github.com/hashicorp/raft"
)

// Stats describes the state of raft on this node.
type Stats struct {
	State                                      string // one of the values in States
	Term, LastIndex, CommitIndex, AppliedIndex uint64
	Voters                                     int  // number of voters in the newest known configuration
	Leader                                     bool // whether this node knows of a current leader
}

// States lists the possible values of Stats.State.
var States = []string{"follower", "candidate", "leader", "shutdown"}

// Stats returns the current state of raft.
func (n *Node) Stats() Stats {
	s := Stats{
		State:        strings.ToLower(n.raft.State().String()),
		Term:         n.Term(),
		LastIndex:    n.LastIndex(),
		CommitIndex:  n.raft.CommitIndex(),
		AppliedIndex: n.raft.AppliedIndex(),
		Leader:       n.Leader() != "",
	}

	servers, _ := n.Servers() // cannot fail, since it only reads from memory
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			s.Voters++
		}
	}
	return s
}
