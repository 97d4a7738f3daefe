package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// VoteRefusal is the reason why a voter refuses to vote for a raft server. It is empty if the voter does
// not refuse. The values are sent to other nodes.
type VoteRefusal string

// The reasons for refusing a vote.
const (
	RefusedPaused           VoteRefusal = "paused"            // the server has requested votes too often
	RefusedMasterStays      VoteRefusal = "master_stays"      // the master still answers, and the failover-by setting is "master"
	RefusedContradictingLog VoteRefusal = "contradicting_log" // the server's log contradicted committed entries
)

// refusal records a vote request that this node refused without passing it to raft.
type refusal struct {
	from raft.ServerID
	why  VoteRefusal
	at   time.Time
}

func (n *Node) noteRefusal(from raft.ServerID, why VoteRefusal) {
	n.refused.Store(&refusal{from, why, time.Now()})
}

// VoteRefusal returns the reason why this node recently refused a vote request. It returns "" if there
// was no recent refusal, if the node has had a leader or has voted since then, or if the reason has
// ceased to apply.
func (n *Node) VoteRefusal() VoteRefusal {
	r := n.refused.Load()
	longestElection := 2 * (n.cfg.Timing.Election + maxElectionGrowth)
	if r == nil || n.Leader() != "" || time.Since(r.at) > min(n.measureSilence(), longestElection) {
		return ""
	}

	switch {
	case r.why == RefusedPaused && n.isVotePaused(r.from),
		r.why == RefusedMasterStays && n.mayWaitFor(n.findMaster()),
		r.why == RefusedContradictingLog && n.liars.isPaused(r.from, time.Now()):
		return r.why
	}
	return ""
}
