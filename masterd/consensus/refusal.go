package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"rolekey/masterd/internal/votes"
)

// refusal records a vote request that this node refused without passing it to raft.
type refusal struct {
	from raft.ServerID
	why  votes.Refusal
	at   time.Time
}

func (n *Node) noteRefusal(from raft.ServerID, why votes.Refusal) {
	n.refused.Store(&refusal{from, why, time.Now()})
}

// VoteRefusal returns the reason why this node recently refused a vote request. It returns "" if there
// was no recent refusal, if the node has had a leader or has voted since then, or if the reason has
// ceased to apply.
func (n *Node) VoteRefusal() votes.Refusal {
	r := n.refused.Load()
	longestElection := 2 * (n.cfg.Timing.Election + maxElectionGrowth)
	if r == nil || n.Leader() != "" || time.Since(r.at) > min(n.measureSilence(), longestElection) {
		return ""
	}

	switch {
	case r.why == votes.Paused && n.isVotePaused(r.from),
		r.why == votes.MasterStays && n.mayWaitFor(n.findMaster()),
		r.why == votes.ContradictingLog && n.liars.isPaused(r.from, time.Now()):
		return r.why
	}
	return ""
}
