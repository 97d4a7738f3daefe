package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// A slow disk must make a slow cluster, not one without a master. So each time limit that includes writes
// grows by the time that they take on this node, which stands for the other voters, too. The time after
// which a silent leader counts as gone includes no write, and does not grow.

// The numbers of writes, one after the other, that the limits allow for.
const (
	writesPerMessage  = 4 // the entries, and what the follower writes beside them
	writesPerElection = 8 // term, term of the vote and vote, on the candidate and then on the voter
)

// maxElectionGrowth keeps two elections within a minute.
const maxElectionGrowth = 12 * time.Second

// readActivity returns zero for a store in memory.
func (n *Node) readActivity() diskActivity {
	if s, ok := n.cfg.Stable.(*Store); ok {
		return s.health.readActivity()
	}
	return diskActivity{}
}

// allowForWrites returns the time that the writes of one message take.
func (n *Node) allowForWrites() time.Duration { return writesPerMessage * n.readActivity().write }

// Timing returns raft's time limits. Election and Commit are longer while this node's disk is slow.
func (n *Node) Timing() Timing {
	t := n.cfg.Timing
	t.Election += min(writesPerElection*n.readActivity().write, maxElectionGrowth)
	t.Commit += n.allowForWrites()
	return t
}

// findEnqueueLimit returns how long a caller waits until raft's main loop, which also writes, takes a request.
func (n *Node) findEnqueueLimit() time.Duration { return n.cfg.Timing.Hung + n.allowForWrites() }

// calmness is the factor by which a leader sends fewer heartbeats than raft does by
// default, which is ten in the time that a follower waits. Followers also hear from the
// leader when it replicates, which happens several times in that time.
const calmness = 2

// adjustTimeouts gives raft the present Timing, and makes it send fewer heartbeats while this node leads.
// It may be called while raft starts.
func (n *Node) adjustTimeouts() {
	n.pacing.Lock()
	defer n.pacing.Unlock()
	if n.raft == nil {
		return
	}
	times := time.Duration(1)
	t := n.Timing()
	if n.raft.State() == raft.Leader {
		times = calmness
	}

	// Raft applies the timeout to the next election. If elections fail, a voter's disk may be slower than this one.
	hasCampaigned := n.Campaigns() && n.campaigned.measureAge() < n.measureSilence()
	if hasCampaigned || n.measureLeaderless() > leaderWait*n.cfg.Timing.Election {
		t.Election = max(t.Election, (1+voteWait)*n.cfg.Timing.Election)
	}

	c := n.raft.ReloadableConfig()
	c.HeartbeatTimeout = times * t.Heartbeat
	c.ElectionTimeout = max(times*n.cfg.Timing.Election, t.Election)
	if c == n.raft.ReloadableConfig() {
		return
	}
	if err := n.raft.ReloadConfig(c); err != nil {
		n.cfg.Logger.Error("cannot change raft's timeouts", "error", err)
	}
}

// noteVoteWrite is called when raft has stored a term, which it also does while it starts.
func (n *Node) noteVoteWrite() {
	n.pacing.Lock()
	if n.raft != nil && n.Campaigns() {
		n.campaigned.setNow()
	}
	n.pacing.Unlock()

	n.adjustTimeouts()
}

// restoreTimeouts ends a leader's longer timeouts as soon as it steps down, because they would delay the
// next election. It runs until ctx ends, and never waits for the disk.
func (n *Node) restoreTimeouts(ctx context.Context) {
	roles := make(chan raft.Observation, 1)
	n.raft.RegisterObserver(raft.NewObserver(roles, false, isRoleChange))
	for {
		select {
		case <-ctx.Done():
			return
		case <-roles:
		}
		if !n.Leads() {
			n.adjustTimeouts()
		}
	}
}

// measureDisk writes once, unless a recent write has shown how fast the disk is. An idle follower
// writes nothing, and would begin an election with outdated limits.
func (n *Node) measureDisk(ctx context.Context) {
	if a := n.readActivity(); !a.isWriting && a.silence > n.cfg.Timing.Hung {
		n.watchdog.Go(func() {
			_ = n.storeCommitIndex(ctx) // only its duration matters
			n.adjustTimeouts()
		})
	}
}
