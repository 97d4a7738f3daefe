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
	"rolekey/internal/wake"
)

// Raft replaces a leader that has been silent for Timing.Heartbeat. This time must be
// long, so that a busy master keeps its leadership. To replace a killed master sooner, a voter
// checks the leader when a connection from it ends, and after a short silence. If nothing
// listens at the leader's address, or the leader says that it no longer leads, the voters
// elect another one at once.

// quiet determines when a voter asks: after Timing.Heartbeat / quiet without a message.
// An idle leader sends one at least every 2 * Timing.Commit.
const quiet = 2

// After a connection has ended, a voter repeats its check asksOften times, with pauses of
// askPause. A process that ends may still accept connections for a moment, and other voters
// may be about to start an election.
const (
	asksOften = 10
	askPause  = 50 * time.Millisecond
)

// Left must be called when a connection of a node has ended. It returns at once.
func (n *Node) Left(node cluster.NodeID) {
	select {
	case n.left <- node:
	default: // the leader is checked soon in any case
	}
}

// computeElectionDelay is how long each voter waits for the voter before it. Voters notice a missing
// leader up to half a second apart, and if two ask for votes at the same time, neither
// may be elected.
func (n *Node) computeElectionDelay() time.Duration { return n.cfg.Timing.Heartbeat * 3 / 10 }

// Stance is what a server says about the leadership. The voters ask each other for it
// before an early election.
type Stance struct {
	Term  uint64
	Leads bool
	Led   bool // it leads, or follows a leader and has not found that this one is gone
	Stuck bool // it cannot store raft's log

	Follows Office // the leader that it follows, perhaps itself
	Voted   Office // its last vote
	Heir    Office // to whom it hands over, and the term that ends
}

// Stance returns this node's stance.
func (n *Node) Stance() Stance {
	s := Stance{Term: n.Term(), Leads: n.Leads(), Stuck: n.Disk() != "", Voted: *n.votes.last.Load(), Heir: *n.transferTarget.Load()}
	lost, _ := n.lost.Load().(raft.ServerID)
	leader := n.Leader()
	s.Led = s.Leads || (leader != "" && leader != lost) || n.isStoringOwnVote()
	if at := *n.followed.Load(); s.Leads {
		s.Follows = Office{s.Term, n.cfg.ID}
	} else if at.Term == s.Term && at.Leader == leader {
		s.Follows = at
	}
	return s
}

// isHandingOver reports whether the server has told a successor to take over, and has not stored the
// successor's term yet. It may already have stepped down.
func (s Stance) isHandingOver() bool { return s.Heir.Leader != "" && s.Heir.Term == s.Term }

// watchLeader checks whether the leader is still there, and starts an election if it is
// gone. It runs until ctx ends. The only voter waits for nobody.
func (n *Node) watchLeader(ctx context.Context) {
	if slices.Equal(n.listVoters(), []raft.ServerID{n.cfg.ID}) {
		_ = n.Campaign(ctx) // raft campaigns later in any case
	}
	if n.cfg.Hooks.Ask == nil {
		return
	}

	silence := n.cfg.Timing.Heartbeat / quiet
	var leader, replaced raft.ServerID
	for asks := 0; ; asks = max(0, asks-1) { // repeats the check so many times, whatever happens
		wait := chooseWatchPause(leader == n.cfg.ID && n.Leads(), silence, n.measureSilence())
		if asks > 0 {
			wait = askPause
		}

		var left cluster.NodeID
		select {
		case <-ctx.Done():
			return
		case left = <-n.left:
		case <-time.After(wait):
		}

		if now := n.Leader(); now != "" && now != leader {
			leader, replaced = now, ""
		}
		if node, _, err := ParseServerID(leader); err == nil && node == left {
			asks = asksOften
		}

		// There is one attempt for each leader, because each attempt uses up a term. If it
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

// chooseWatchPause returns the time until a voter checks again whether its leader has been silent
// for limit. A node that leads has no leader yet, so none can reach the limit sooner.
func chooseWatchPause(leads bool, limit, silent time.Duration) time.Duration {
	if leads {
		return wake.Align(limit)
	}
	return max(limit/4, limit-silent)
}

// measureSilence returns how long this node has had no contact with a leader or with a candidate
// for which it voted.
func (n *Node) measureSilence() time.Duration { return time.Since(n.raft.LastContact()) }

// askStance asks a server for its stance. Like messages, it is not believed if its term is too far
// ahead.
func (n *Node) askStance(ctx context.Context, id raft.ServerID) (Stance, error) {
	s, err := n.cfg.Hooks.Ask(ctx, id)
	if err == nil {
		err = n.transport.terms.checkTerm(id, n.Term(), s.Term)
	}
	return s, err
}

// isLeaderGone asks a leader, and reports whether nothing listens at its address or it no longer
// leads. It also counts as gone while this node refuses its messages.
func (n *Node) isLeaderGone(ctx context.Context, leader raft.ServerID) bool {
	if n.liars.isPaused(leader, time.Now()) {
		return true
	}
	s, err := n.askStance(ctx, leader)
	return n.hasResigned(leader, s, err)
}

// hasResigned judges the answer of a leader that may be gone. One that is in a later term, or hands over,
// has made way for another server, whose first message is about to arrive. If only the master may hand
// over, and it is there, it is elected again.
func (n *Node) hasResigned(leader raft.ServerID, s Stance, err error) bool {
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	hasSuccessor := s.Term > n.Term() || s.isHandingOver()
	isElectedAgain := n.readRules().Master && leader == n.findMaster()
	return !s.Leads && !hasSuccessor && !isElectedAgain
}

// replaceLeader asks for votes, unless another voter has done so. It reports whether this leader
// needs no further attempt.
func (n *Node) replaceLeader(ctx context.Context, leader raft.ServerID) bool {
	select {
	case <-time.After(time.Duration(n.findRank(leader)) * n.computeElectionDelay()):
	case node := <-n.left: // perhaps the next leader is gone, too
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

// knowsSuccessor reports whether this node follows another leader, or has voted for one in a term.
// The elected server may need a moment for its first message. If none comes, raft starts the next
// election.
func (n *Node) knowsSuccessor(leader raft.ServerID, term uint64) bool {
	now := n.Leader()
	if now != "" && now != leader {
		return true
	}
	// Raft names the old leader in the new term if a heartbeat arrived while it stored that term.
	isStillFollowed := now == leader && *n.followed.Load() == Office{term, leader}
	return n.hasVoted(term) && !isStillFollowed
}

// hasVoted reports whether this node gave its vote in a term.
func (n *Node) hasVoted(term uint64) bool { return n.votes.last.Load().Term == term }

// canWinElection reports whether a majority of the voters answers, has no leader either, and knows
// of no election after term. Without a majority, the election would fail, and the next one
// would wait for Timing.Election. Raft itself does not protect a leader that is in office
// from an early election.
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

// allElections is more than the number of messages that are handled at the same time.
const allElections = 1 << 30

// campaignAfter starts an election in the term after the given one, and reports whether it
// has started. It does nothing if this node has learnt of a later term or of the leader's successor:
// the election would then depose a leader that was elected meanwhile. Raft stores a new term before
// the vote, so both are certain only while no message about an election is being handled.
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

// findRank returns how many voters come before this one when a leader is gone.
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
