package consensus

import (
	"context"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// Handle checks a message from another server, passes it to raft if it is acceptable, and returns the
// encoded response.
func (n *Node) Handle(ctx context.Context, m *Message) ([]byte, error) {
	defer releaseMemory(int64(len(m.snapshot)))
	if err := n.admitMessage(ctx, m); err != nil {
		return nil, err
	}

	if m.decoded != nil {
		n.fsm.received.Store(m)
		defer n.fsm.received.CompareAndSwap(m, nil)
	}

	if m.from == n.Leader() {
		n.led.setNow()
	}
	if term, index, ok := m.Position(); ok && n.transport.hooks.Confirmed != nil {
		n.transport.hooks.Confirmed(m.from, term, index)
	}

	if _, elect := m.cmd.(*raft.TimeoutNowRequest); elect || termOf(m) > n.Term() {
		// This message may start a new term. If this node is just starting its own election, wait for
		// that start to finish. Starting an election can block on the disk, so ctx limits the wait.
		if err := n.elections.Acquire(ctx, 1); err != nil {
			return nil, err
		}
		defer n.elections.Release(1)
	}

	if v, ok := m.cmd.(*raft.RequestVoteRequest); ok {
		if answer, ok, err := n.yieldLeadership(ctx, v); ok {
			return answer, err
		}
	}
	n.vouchForNewVoter(m)

	defer n.noteCommits()
	return n.transport.Handle(ctx, m)
}

// admitMessage returns an error if the message m must not reach raft. These checks are needed because
// raft itself trusts every server.
func (n *Node) admitMessage(ctx context.Context, m *Message) error {
	if err := n.transport.terms.checkTerm(m.from, n.Term(), termOf(m)); err != nil {
		return cluster.Errorf(cluster.CodeConflict, "%s: %v", m.name, err)
	}

	if err := n.checkTrusted(m); err != nil {
		if m.name == MessageRequestVote || m.name == MessageRequestPreVote {
			n.noteRefusal(m.from, RefusedContradictingLog)
		}
		return err
	}

	if err := n.checkMessage(ctx, m); err != nil {
		return err
	}
	if err := n.checkTermStorable(ctx, termOf(m)); err != nil {
		return cluster.Errorf(cluster.CodeUnavailable, "%s: %v", m.name, err)
	}
	return nil
}

func (n *Node) checkMessage(ctx context.Context, m *Message) error {
	switch c := m.cmd.(type) {
	case *raft.AppendEntriesRequest:
		if err := n.checkLeaderSupport(ctx, LeaderTerm{c.Term, m.from}); err != nil || c.Term < n.Term() {
			return err
		}
		return n.distrustIfContradicting(m.from, n.alignEntries(c))
	case *raft.InstallSnapshotRequest:
		if err := n.checkLeaderSupport(ctx, LeaderTerm{c.Term, m.from}); err != nil || c.Term < n.Term() {
			return err
		}
		return n.distrustIfContradicting(m.from, n.checkSnapshot(c, m))
	case *raft.RequestVoteRequest:
		return n.checkVoteRequest(ctx, ballot{m.from, c.Term, c.LeadershipTransfer, true})
	case *raft.RequestPreVoteRequest:
		if n.isStoringOwnVote() {
			return cluster.Errorf(cluster.CodeUnavailable, "%s: this voter is about to ask for the votes itself", m.name)
		}
		return n.checkVoteRequest(ctx, ballot{m.from, c.Term, false, false})
	case *raft.TimeoutNowRequest:
		if n.readRules().Majority && n.Leader() != m.from {
			return cluster.Errorf(cluster.CodeConflict, "%s: only the leader that this voter follows hands over", m.name)
		}
	}
	return nil
}

// keepsTerm reports whether raft can handle a heartbeat with the given term without writing that term
// to disk. Only such a heartbeat may bypass raft's main loop. Any other heartbeat could overwrite a
// later term in which this node has voted in the meantime (hashicorp/raft#695).
func (n *Node) keepsTerm(term uint64) bool {
	return term < n.Term() || (term == n.Term() && n.raft.State() == raft.Follower)
}
