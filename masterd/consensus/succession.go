package consensus

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// This file implements early elections, which start before raft's own timeout. Raft replaces a leader
// only after Timing.Heartbeat has passed without a message. That timeout must be long, so that a busy
// master keeps its leadership.
//
// To replace a killed master sooner, a voter queries the leader in two cases: when a connection from
// the leader closes, and after a short time without messages. If nothing listens at the leader's
// address, or the leader reports having stepped down, the voters elect another leader at once.

// leaderCheckDivisor determines how soon a voter checks whether its leader is still running: after Timing.Heartbeat,
// divided by this number, without a message from the leader. An idle leader sends a message at least
// every 2 * Timing.Commit.
const leaderCheckDivisor = 2

// After a connection from the leader has closed, a voter checks leaderRechecks times, at intervals of
// leaderRecheckInterval, whether the leader is gone. One check is not enough: an exiting process may still accept
// connections for a moment, and other voters may be about to start an election.
const (
	leaderRechecks        = 10
	leaderRecheckInterval = 50 * time.Millisecond
)

// Left must be called when a connection from node has closed. If that node is the leader, this triggers
// a check of whether it is still running. Left does not block.
func (n *Node) Left(node cluster.NodeID) {
	select {
	case n.left <- node:
	default:
		// The queue is full. Dropping the event is harmless, because watchLeader checks the leader soon
		// anyway.
	}
}

// computeElectionDelay returns the interval by which the voters stagger their attempts to replace a
// leader that is gone (see findRank). Voters notice a missing leader up to half a second apart, and if
// two of them request votes at the same time, neither may be elected.
func (n *Node) computeElectionDelay() time.Duration { return n.cfg.Timing.Heartbeat * 3 / 10 }

// Stance is a server's view of who leads the cluster. Voters query each other's Stance, for example
// before they start an election ahead of raft's timeout.
type Stance struct {
	Term  uint64
	Leads bool

	// Led is true if the server leads, follows a leader that it has not found to be gone, or is just
	// starting its own election.
	Led bool

	// Stuck is true if a disk problem keeps the server from storing raft's log.
	Stuck bool

	Follows        LeaderTerm // the leader that the server follows, which may be the server itself
	Voted          LeaderTerm // whom the server last voted for, and in which term
	TransferTarget LeaderTerm // target of the server's leadership transfer, and the term being given up
}

// Stance returns this node's view of who leads the cluster.
func (n *Node) Stance() Stance {
	s := Stance{Term: n.Term(), Leads: n.Leads(), Stuck: n.Disk() != "", Voted: *n.votes.last.Load(), TransferTarget: *n.transferTarget.Load()}
	lost, _ := n.lost.Load().(raft.ServerID)
	leader := n.Leader()
	s.Led = s.Leads || (leader != "" && leader != lost) || n.isStoringOwnVote()
	if at := *n.followed.Load(); s.Leads {
		s.Follows = LeaderTerm{s.Term, n.cfg.ID}
	} else if at.Term == s.Term && at.Leader == leader {
		s.Follows = at
	}
	return s
}

// isHandingOver reports whether the server has told a successor to take over, and has not stored the
// successor's term yet. It may already have stepped down.
func (s Stance) isHandingOver() bool {
	return s.TransferTarget.Leader != "" && s.TransferTarget.Term == s.Term
}

// watchLeader keeps checking whether the leader is still running, and starts an election if the leader
// is gone. It runs until ctx is done. If this node is the only voter, it starts an election right away.
func (n *Node) watchLeader(ctx context.Context) {
	if slices.Equal(n.listVoters(), []raft.ServerID{n.cfg.ID}) {
		_ = n.Campaign(ctx) // if this fails, raft starts an election after its own timeout
	}
	if n.cfg.Hooks.Ask == nil {
		return
	}

	silence := n.cfg.Timing.Heartbeat / leaderCheckDivisor
	var leader, replaced raft.ServerID
	// asks is the number of rapid checks that remain after a connection from the leader has closed.
	// They continue regardless of their results.
	for asks := 0; ; asks = max(0, asks-1) {
		wait := chooseWatchPause(leader == n.cfg.ID && n.Leads(), silence, n.measureSilence())
		if asks > 0 {
			wait = leaderRecheckInterval
		}

		left := n.awaitLeaderCheck(ctx, leader, wait, asks == 0)
		if ctx.Err() != nil {
			return
		}

		if now := n.Leader(); now != "" && now != leader {
			leader, replaced = now, ""
		}
		if node, _, err := ParseServerID(leader); err == nil && node == left {
			asks = leaderRechecks
		}

		// Try only once to replace each leader, because each attempt uses up a term. If the attempt
		// fails, the network is probably partitioned.
		if leader == "" || leader == n.cfg.ID || leader == replaced {
			continue
		}

		if n.measureSilence() >= silence && n.Leader() != "" {
			n.measureDisk(ctx)
		}
		if (asks == 0 && n.measureSilence() < silence) || !n.isLeaderGone(ctx, leader) {
			n.lost.Store(raft.ServerID(""))
			continue
		}

		n.lost.Store(leader)
		if n.replaceLeader(ctx, leader) {
			replaced = leader
		}
	}
}

// awaitLeaderCheck blocks for the time wait, or until ctx is done or a connection closes. In the last case
// it returns the node at the other end. If isRoutine is true, each message from the trusted leader moves
// the end of the wait to the time at which that leader would count as silent. An idle follower therefore
// wakes up only for messages.
func (n *Node) awaitLeaderCheck(ctx context.Context, leader raft.ServerID, wait time.Duration, isRoutine bool) (left cluster.NodeID) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return left
		case left = <-n.left:
			return left
		case <-timer.C:
			return left
		case <-n.handled:
		}

		lost, _ := n.lost.Load().(raft.ServerID)
		remaining := n.cfg.Timing.Heartbeat/leaderCheckDivisor - n.measureSilence()
		if isRoutine && lost == "" && leader != "" && leader == n.Leader() && remaining > 0 {
			timer.Reset(remaining)
		}
	}
}

// chooseWatchPause returns how long watchLeader sleeps before its next check for an unresponsive
// leader. The argument silent is the time since the leader's last message. The leader is treated as
// unresponsive once that time reaches the given limit.
//
// While this node itself leads, the sleep lasts for the whole limit. Even if another server took over
// at once, that server could not reach the limit any sooner.
func chooseWatchPause(leads bool, limit, silent time.Duration) time.Duration {
	if leads {
		return task.Align(limit)
	}
	return max(limit/4, limit-silent)
}

// measureSilence returns how long this node has had no contact with a leader or with a candidate
// for which it voted.
func (n *Node) measureSilence() time.Duration { return time.Since(n.raft.LastContact()) }

// askStance queries server id for its view of who leads. It returns an error if the reply has a term
// that is too far ahead, by the same limit as for raft messages.
func (n *Node) askStance(ctx context.Context, id raft.ServerID) (Stance, error) {
	s, err := n.cfg.Hooks.Ask(ctx, id)
	if err == nil {
		err = n.transport.terms.checkTerm(id, n.Term(), s.Term)
	}
	return s, err
}

// isLeaderGone queries the given leader. It returns true if nothing listens at the leader's address, or
// if the leader has stepped down (see hasResigned). It also returns true while this node blocks the
// leader for contradicting committed entries.
func (n *Node) isLeaderGone(ctx context.Context, leader raft.ServerID) bool {
	if n.liars.isPaused(leader, time.Now()) {
		return true
	}
	s, err := n.askStance(ctx, leader)
	return n.hasResigned(leader, s, err)
}

// hasResigned reports whether the given leader is gone and needs to be replaced. s and err are the
// results of a query to that leader. The leader is gone if the connection was refused, or if the leader
// has stepped down. There are two exceptions:
//
//   - The leader is in a later term, or is transferring the leadership. A successor then exists
//     already, and is about to send its first message.
//   - The setting failover-by=master applies, and the leader is the master. A master that still
//     responds will be elected again.
func (n *Node) hasResigned(leader raft.ServerID, s Stance, err error) bool {
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	hasSuccessor := s.Term > n.Term() || s.isHandingOver()
	isElectedAgain := n.readRules().Master && leader == n.findMaster()
	return !s.Leads && !hasSuccessor && !isElectedAgain
}

// replaceLeader starts an election to replace a leader that is gone. It gives up if another voter
// starts an election first, or if too few voters would vote. The result is true if no further attempt
// is needed, because the election has started or ctx is done.
func (n *Node) replaceLeader(ctx context.Context, leader raft.ServerID) bool {
	select {
	case <-time.After(time.Duration(n.findRank(leader)) * n.computeElectionDelay()):
	case node := <-n.left:
		// Another connection has closed, so the next leader may be gone, too. Put the event back for
		// watchLeader.
		n.Left(node)
		return false
	case <-ctx.Done():
		return true
	}

	term := n.Term()
	if n.knowsSuccessor(leader, term) || !n.Votes(n.cfg.ID) || !n.canWinElection(ctx, term) {
		return false
	}
	return n.campaignAfter(ctx, leader, term)
}

// knowsSuccessor reports whether the given leader seems to have been replaced already. That is the case
// if this node follows a different leader, or has voted for a new leader in the given term.
//
// A vote is enough, because the elected server may need a moment to send its first message. If that
// message never comes, raft starts the next election.
func (n *Node) knowsSuccessor(leader raft.ServerID, term uint64) bool {
	now := n.Leader()
	if now != "" && now != leader {
		return true
	}
	// n.Leader alone is not reliable here, so check n.followed, too. If the old leader's heartbeat
	// arrives while raft is storing a new term, raft keeps reporting the old leader in the new term.
	isStillFollowed := now == leader && *n.followed.Load() == LeaderTerm{term, leader}
	return n.hasVoted(term) && !isStillFollowed
}

// hasVoted reports whether this node cast its last vote in the given term.
func (n *Node) hasVoted(term uint64) bool { return n.votes.last.Load().Term == term }

// canWinElection polls the voters, and reports whether a majority is ready for an election. A voter is
// ready if it has no leader and its term is at most the given term.
//
// Without such a majority, the election would fail, and delay the next election by Timing.Election. The
// poll also keeps this node from deposing a working leader; raft itself would not prevent that.
func (n *Node) canWinElection(ctx context.Context, term uint64) bool {
	voters := n.listVoters()
	agree := 0
	for r := range task.Stream(ctx, voters, func(ctx context.Context, id raft.ServerID) (bool, error) {
		if id == n.cfg.ID {
			return true, nil
		}
		s, err := n.askStance(ctx, id)
		return !s.Led && s.Term <= term, err
	}) {
		if r.Err == nil && r.Value {
			agree++
		}
		if agree > len(voters)/2 {
			return true
		}
	}
	return false
}

// allElections is the capacity of the semaphore Node.elections; acquiring all of it gives exclusive
// access. It exceeds the number of messages that can be handled at once, each of which acquires at most
// 1.
const allElections = 1 << 30

// campaignAfter starts an election for term+1 to replace the given leader, and reports whether the
// election has started. It does nothing if this node already knows of a later term or of a successor,
// because another election would depose the newly elected leader.
//
// Raft stores a new term and the vote in separate steps, so these checks are unreliable while raft
// handles an election message. campaignAfter keeps such messages out by acquiring the whole semaphore
// n.elections.
func (n *Node) campaignAfter(ctx context.Context, leader raft.ServerID, term uint64) bool {
	if !n.elections.TryAcquire(allElections) {
		return false // a message about another election is being handled
	}
	defer n.elections.Release(allElections)
	if n.Term() != term || n.knowsSuccessor(leader, term) || n.raft.State() != raft.Follower {
		return false
	}
	n.cfg.Logger.Info("raft: the leader is gone, and this node asks for the votes", "term", term+1)
	ctx, cancel := context.WithTimeout(ctx, n.computeElectionDelay())
	defer cancel()
	return n.Campaign(ctx) == nil
}

// findRank returns this node's position, starting at 0, in the order in which the voters try to replace
// leader. The order is by server ID.
func (n *Node) findRank(leader raft.ServerID) int {
	line := slices.DeleteFunc(n.listVoters(), func(id raft.ServerID) bool { return id == leader })
	slices.Sort(line)
	return max(slices.Index(line, n.cfg.ID), 0)
}

func (n *Node) listVoters() (ids []raft.ServerID) {
	servers, err := n.Servers()
	if err != nil {
		return nil
	}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
