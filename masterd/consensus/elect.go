package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/internal/votes"
)

// Raft lets every voter begin an election at any time: with the mark of a leadership
// transfer also while there is a leader. Each request with a higher term ends the leadership of
// a leader, or an election that others are about to win. So a voter may do that once, and
// then only after pauses that grow, until it becomes master.
//
// Honest voters earn these pauses, too: through slow disks, lost answers, refused handovers, and terms
// in which they could not become master. So a voter without a leader shortens them; see limitPause.

// setPauses sets the pauses of servers that disturb this node.
func (n *Node) setPauses(election time.Duration) {
	n.followed.Store(new(Office))
	n.transferTarget.Store(new(Office))
	n.claims = newPauses(4*election, 300*election) // an election must end before the next disturbance
	n.unsupported = newPauses(election/8, election/8)
	n.absent = newPauses(election, election)
	n.liars = newPauses(10*election, 1800*election)
}

// masterWait is how long, as a multiple of Timing.Election, a voter waits for a master that
// answers and is not elected, before it elects another server. It is that long because a hostile
// voter can prevent the master's election while another voter is down.
const masterWait = 300

// The times for shortening a pause, as multiples of Timing.Election.
const (
	voteWait   = 2  // for the vote of a voter with a slow disk
	leaderWait = 5  // for the election of a server that has no pause
	shortPause = 10 // leaves the other servers time for their elections
)

// limitPause returns how much of a pause for votes applies. All of it does while the request could end a
// leadership, or an election in which this node has voted.
func (n *Node) limitPause() time.Duration {
	election := n.cfg.Timing.Election
	isElecting := n.votes.writes.Load() > 0 || min(n.measureSilence(), n.campaigned.measureAge()) < voteWait*election
	if isElecting || n.measureLeaderless() < leaderWait*election {
		return n.claims.most
	}
	return shortPause * election
}

// isVotePaused reports whether a server must wait before it asks for this node's vote.
func (n *Node) isVotePaused(id raft.ServerID) bool {
	return n.claims.isPausedWithin(id, time.Now(), n.limitPause())
}

// TookOffice records that a server has become master, which ends the limits on its elections.
func (n *Node) TookOffice(id raft.ServerID) { n.claims.resetPause(id) }

// setTransferTarget records the target of this leader's transfer. The other voters ask for it before they
// vote.
func (n *Node) setTransferTarget(to raft.ServerID) { n.transferTarget.Store(&Office{n.Term(), to}) }

// ballot describes a request for a vote.
type ballot struct {
	from     raft.ServerID
	term     uint64 // the one to begin
	transfer bool   // it also counts while there is a leader
	real     bool   // it is no pre-vote, which changes nothing
}

// isTransferTarget reports whether a leader in this stance hands over to the server that asks.
func (b ballot) isTransferTarget(target Office) bool { return target == Office{b.term - 1, b.from} }

// checkVoteRequest refuses a vote request that this node does not pass to raft.
func (n *Node) checkVoteRequest(ctx context.Context, b ballot) error {
	rules := n.readRules()
	leader := n.Leader()
	switch {
	case !rules.Majority, b.term < n.Term(), b.from == leader, b.isTransferTarget(*n.transferTarget.Load()):
		return nil
	case b.term == n.Term() && n.hasVoted(b.term): // it changes nothing
		return nil
	case leader != "" && !b.transfer: // raft refuses it
		return nil
	case rules.Master && n.masterStays(ctx, b):
		n.noteRefusal(b.from, votes.MasterStays)
		return cluster.Errorf(cluster.CodeConflict, "the master is there, and does not hand over to this server (failover-by=master)")
	case !b.real && !n.isVotePaused(b.from): // a paused server would raise its term in vain
		return nil
	case b.real && n.claims.beginPauseAfter(b.from, time.Now(), n.limitPause()):
		return nil
	case leader != "" && leader != n.cfg.ID && n.isLeaderLeaving(ctx, leader, b):
		return nil
	}
	n.noteRefusal(b.from, votes.Paused)
	return cluster.Errorf(cluster.CodeConflict, "this server has asked for votes too often, and did not become master")
}

// isLeaderLeaving reports whether a leader is gone, or hands over to the server that asks.
func (n *Node) isLeaderLeaving(ctx context.Context, leader raft.ServerID, b ballot) bool {
	s, err := n.askStance(ctx, leader)
	return (err == nil && b.isTransferTarget(s.Heir)) || n.hasResigned(leader, s, err)
}

// masterStays reports whether the master is there, and does not hand over to the server that
// asks.
func (n *Node) masterStays(ctx context.Context, b ballot) bool {
	master := n.findMaster()
	if master == b.from || !n.mayWaitFor(master) || n.absent.isPaused(master, time.Now()) {
		return false
	}
	if master == n.cfg.ID {
		return n.Disk() == ""
	}
	s, err := n.askStance(ctx, master)
	if err != nil || s.Stuck {
		n.absent.beginPause(master, time.Now())
		n.refused.Store(nil)
		return false
	}
	return !b.isTransferTarget(s.Heir)
}

// mayWaitFor reports whether the master has a vote, and masterWait is not over.
func (n *Node) mayWaitFor(master raft.ServerID) bool {
	isVoter := n.Votes(master) || n.isNewVoter(master)
	return isVoter && n.measureLeaderless() <= masterWait*n.cfg.Timing.Election
}

// measureLeaderless returns how long this node has had no contact with a leader since it started.
// Unlike in measureSilence, a vote is no such contact.
func (n *Node) measureLeaderless() time.Duration {
	if n.Leader() != "" {
		return 0
	}
	return min(n.led.measureAge(), time.Since(n.began))
}

// findMaster returns the master by the map, or "".
func (n *Node) findMaster() raft.ServerID {
	if ask := n.cfg.Hooks.Master; ask != nil {
		return ask()
	}
	return ""
}
