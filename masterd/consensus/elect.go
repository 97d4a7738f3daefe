package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// This file limits how often a voter may force an election. Raft lets every voter request votes at any
// time. With the LeadershipTransfer flag, such a request takes effect even while there is a leader.
// Each request with a higher term deposes the leader, or aborts an election that another server is
// about to win. So only a voter's first attempt is free. Before each further attempt, the voter must
// wait for a growing back-off period (a pause). The back-off is reset when the voter becomes master.
//
// Honest voters can also need several attempts: a disk is slow, a response is lost, a leadership
// transfer is refused, or the elected voter fails to become master. So while this node has no leader,
// it shortens the other voters' pauses; see limitPause.

// setPauses initializes the per-server back-off timers, whose durations are derived from the election
// timeout. It also initializes n.followed and n.transferTarget.
func (n *Node) setPauses(election time.Duration) {
	n.followed.Store(new(LeaderTerm))
	n.transferTarget.Store(new(LeaderTerm))

	// The shortest back-off lets an election finish before the same server can disrupt it again.
	n.claims = newPauses(4*election, 300*election)
	n.unsupported = newPauses(election/8, election/8)
	n.absent = newPauses(election, election)
	n.liars = newPauses(10*election, 1800*election)
}

// masterWait is a timeout, as a multiple of Timing.Election. With the setting failover-by=master, a
// voter refuses to elect other servers while the master is reachable. The voter stops refusing once it
// has had no leader for this long. The timeout is long because a hostile voter can prevent the master's
// election while another voter is down.
const masterWait = 300

// These durations determine when and how far limitPause shortens the back-off between a server's vote
// requests. They are multiples of Timing.Election.
const (
	// voteWait is the time allowed for a voter with a slow disk to store its vote.
	voteWait = 2

	// leaderWait is the time allowed for electing a server that is not backing off.
	leaderWait = 5

	// shortPause is the shortened back-off. It still leaves the other servers time to hold their
	// elections.
	shortPause = 10
)

// limitPause returns the longest time that a server currently has to wait between two vote requests.
//
// Normally the full back-off applies, because a request could depose a leader. Once this node has had
// no leader for leaderWait election timeouts, the limit drops to shortPause election timeouts. The full
// back-off still applies while this node takes part in an election, which another request would
// disrupt.
func (n *Node) limitPause() time.Duration {
	election := n.cfg.Timing.Election
	isElecting := n.votes.writes.Load() > 0 || min(n.measureSilence(), n.campaigned.measureAge()) < voteWait*election
	if isElecting || n.measureLeaderless() < leaderWait*election {
		return n.claims.most
	}
	return shortPause * election
}

// isVotePaused reports whether server id is in a back-off period, during which it may not request this
// node's vote.
func (n *Node) isVotePaused(id raft.ServerID) bool {
	return n.claims.isPausedWithin(id, time.Now(), n.limitPause())
}

// RecordNewLeader records that server id has become master. This resets the back-off that limits how often
// the server may start an election.
func (n *Node) RecordNewLeader(id raft.ServerID) { n.claims.resetPause(id) }

// setTransferTarget records the server to which this leader is transferring its leadership. The other
// voters query this target, through Stance, before they vote.
func (n *Node) setTransferTarget(to raft.ServerID) { n.transferTarget.Store(&LeaderTerm{n.Term(), to}) }

// ballot describes an incoming vote or pre-vote request.
type ballot struct {
	from     raft.ServerID
	term     uint64 // the term in which the sender wants to be elected
	transfer bool   // LeadershipTransfer is set, so raft may vote even if there is a leader
	real     bool   // true for a vote; false for a pre-vote, which changes no state
}

// isTransferTarget reports whether the vote request b comes from the server that a leader has chosen as
// its successor. The parameter target holds the chosen server, and the term in which the leadership
// transfer started.
func (b ballot) isTransferTarget(target LeaderTerm) bool {
	return target == LeaderTerm{b.term - 1, b.from}
}

// checkVoteRequest returns an error if the vote request b must not reach raft. That is the case if its
// sender has started elections too often, or if failover-by=master protects the current master.
func (n *Node) checkVoteRequest(ctx context.Context, b ballot) error {
	rules := n.readRules()
	leader := n.Leader()
	switch {
	case !rules.Majority, b.term < n.Term(), b.from == leader, b.isTransferTarget(*n.transferTarget.Load()):
		return nil
	case b.term == n.Term() && n.hasVoted(b.term):
		// This node has already voted in this term, so the request cannot change anything.
		return nil
	case leader != "" && !b.transfer:
		// Raft itself refuses an ordinary vote request while there is a leader.
		return nil
	case rules.Master && n.masterStays(ctx, b):
		n.noteRefusal(b.from, RefusedMasterStays)
		return cluster.Errorf(cluster.CodeConflict, "the master is there, and does not hand over to this server (failover-by=master)")
	case !b.real && !n.isVotePaused(b.from):
		// Allow a pre-vote if the rate limit would also allow the sender's real vote request. A
		// rate-limited server would otherwise win the pre-vote and raise its term, only to have the
		// real request refused.
		return nil
	case b.real && n.claims.beginPauseAfter(b.from, time.Now(), n.limitPause()):
		return nil
	case leader != "" && leader != n.cfg.ID && n.isLeaderLeaving(ctx, leader, b):
		return nil
	}

	n.noteRefusal(b.from, RefusedPaused)

	// The code "busy" tells a voter that has asked this leader for a handover to ask again later.
	code := cluster.CodeConflict
	if leader == n.cfg.ID {
		code = cluster.CodeBusy
	}
	return cluster.Errorf(code, "this server has asked for votes too often, and did not become master")
}

// isLeaderLeaving queries the given leader. It returns true if that leader is gone, or is transferring
// the leadership to the sender of the vote request b.
func (n *Node) isLeaderLeaving(ctx context.Context, leader raft.ServerID, b ballot) bool {
	s, err := n.askStance(ctx, leader)
	return (err == nil && b.isTransferTarget(s.TransferTarget)) || n.hasResigned(leader, s, err)
}

// masterStays reports whether the vote request b must be refused in favour of the current master. That
// is the case if the master is reachable, can store the log, and is not transferring the leadership to
// the request's sender.
//
// This preference for the master ends after a long time without a leader; see mayWaitFor.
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
	return !b.isTransferTarget(s.TransferTarget)
}

// mayWaitFor reports whether this node may keep waiting for the given master to be elected leader. The
// master must be a voter. The wait ends after masterWait election timeouts without a leader.
func (n *Node) mayWaitFor(master raft.ServerID) bool {
	isVoter := n.Votes(master) || n.isNewVoter(master)
	return isVoter && n.measureLeaderless() <= masterWait*n.cfg.Timing.Election
}

// measureLeaderless returns how long this node has been without a leader, or 0 if there is a leader.
// Time before this Node was started is not counted. Granting a vote resets the result of
// measureSilence, but not this result.
func (n *Node) measureLeaderless() time.Duration {
	if n.Leader() != "" {
		return 0
	}
	return min(n.led.measureAge(), time.Since(n.began))
}

// findMaster returns the server that the signed map lists as master, or "" if that is unknown.
func (n *Node) findMaster() raft.ServerID {
	if ask := n.cfg.Hooks.Master; ask != nil {
		return ask()
	}
	return ""
}
