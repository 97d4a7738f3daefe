package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// This file adapts raft's timeouts to the speed of the disk. Slow disks may slow the cluster down, but
// must not leave it without a master. So if an operation includes disk writes, its timeout is extended
// by the duration of these writes. The duration is measured on this node, and is assumed to be similar
// on the other voters. Detecting an unresponsive leader involves no write, so that timeout is not
// extended.

// Handling a message and holding an election each take several disk writes in a row. The timeouts allow
// for the following numbers of writes.
const (
	writesPerMessage = 4 // covers the log entries and the follower's other writes

	// An election writes the current term, the term of the vote and the vote itself, first on the
	// candidate and then on the voter.
	writesPerElection = 8
)

// maxElectionGrowth is the most that a slow disk can add to the election timeout. It is chosen so that
// two elections still fit into a minute.
const maxElectionGrowth = 12 * time.Second

// readActivity returns the timing of the stable store's recent disk writes. It returns the zero value
// for an in-memory store.
func (n *Node) readActivity() diskActivity {
	if s, ok := n.cfg.Stable.(*Store); ok {
		return s.health.readActivity()
	}
	return diskActivity{}
}

// allowForWrites returns the extra time to allow for the disk writes that one raft message causes. The
// estimate is based on this node's last write.
func (n *Node) allowForWrites() time.Duration { return writesPerMessage * n.readActivity().write }

// Timing returns raft's current timeouts. Election and Commit are longer than configured while this
// node's disk is slow.
func (n *Node) Timing() Timing {
	t := n.cfg.Timing
	t.Election += min(writesPerElection*n.readActivity().write, maxElectionGrowth)
	t.Commit += n.allowForWrites()
	return t
}

// findEnqueueTimeout returns the timeout for handing a request to raft's main loop. It includes time for
// disk writes, because the loop may be busy writing.
func (n *Node) findEnqueueTimeout() time.Duration { return n.cfg.Timing.Hung + n.allowForWrites() }

// leaderHeartbeatFactor is the factor by which a leader reduces its heartbeat rate from raft's default of ten
// heartbeats per heartbeat timeout. At the lower rate, heartbeats are as frequent as the replication
// requests of an idle leader, which can therefore replace them; see heartbeatPostponer.
const leaderHeartbeatFactor = 2

// adjustTimeouts reconfigures raft with the timeouts that Timing currently returns. While this node
// leads, it also lowers the heartbeat rate. It is safe to call while raft is still starting, and then
// does nothing.
func (n *Node) adjustTimeouts() {
	n.pacing.Lock()
	defer n.pacing.Unlock()
	if n.raft == nil {
		return
	}
	times := time.Duration(1)
	t := n.Timing()
	if n.raft.State() == raft.Leader {
		times = leaderHeartbeatFactor
	}

	// If elections are failing, another voter's disk may be slower than this node's, so lengthen the
	// election timeout. Raft applies the new value to the next election.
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

// noteVoteWrite is called each time raft has stored a term, including during raft's startup, when
// n.raft is still nil. It records the time if this node is running for election, and adapts the
// timeouts to the duration of the write.
func (n *Node) noteVoteWrite() {
	n.pacing.Lock()
	if n.raft != nil && n.Campaigns() {
		n.campaigned.setNow()
	}
	n.pacing.Unlock()

	n.adjustTimeouts()
}

// restoreTimeouts resets raft's timeouts as soon as this node stops leading. A leader uses longer
// timeouts in order to send fewer heartbeats, and these would delay the next election. restoreTimeouts
// runs until ctx is done, and never waits for the disk.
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

// measureDisk times one write in the background and adjusts raft's timeouts to it, unless there has
// been a recent write. An idle follower writes nothing, so it would otherwise start an election with
// timeouts based on an outdated disk speed.
func (n *Node) measureDisk(ctx context.Context) {
	if a := n.readActivity(); !a.isWriting && a.silence > n.cfg.Timing.Hung {
		n.watchdog.Go(func() {
			_ = n.storeCommitIndex(ctx) // ignore the error; the write only measures the disk's speed
			n.adjustTimeouts()
		})
	}
}
