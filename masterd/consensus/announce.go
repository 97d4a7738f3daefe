package consensus

import (
	"context"

	"github.com/hashicorp/raft"

	"rolekey/internal/task"
)

// AnnounceCommit notifies the followers that the log is committed up to this leader's last applied
// entry. Each follower is notified as soon as it has stored that entry. Raft sends the same
// notification, but only after a delay.
//
// Unlike Kick, AnnounceCommit appends no entry to the log, and so needs no disk write. Failures are
// ignored, because raft's own notification follows anyway.
func (n *Node) AnnounceCommit(ctx context.Context) {
	commit := n.buildAnnouncement()
	servers, err := n.Servers()
	if err != nil || commit.PrevLogTerm == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, n.transport.findTimeout())
	defer cancel()
	task.ForEach(servers, task.Unlimited, func(_ int, s raft.Server) {
		// A follower sends confirmations only to the leader of a term. So a confirmation also proves
		// that this node is the leader of commit.Term, and no separate check is needed.
		if s.ID != n.cfg.ID && n.transport.awaitConfirmation(ctx, s.ID, commit.Term, commit.PrevLogEntry) {
			_ = n.transport.callPeerUntil(ctx, s.ID, MessageAppendEntries, wire{Message: commit}, new(raft.AppendEntriesResponse))
		}
	})
}

// buildAnnouncement returns an AppendEntries request without entries. The request marks the log as
// committed up to this node's last applied entry. A follower accepts the request only if the follower's
// log has an entry with the same index and term.
func (n *Node) buildAnnouncement() *raft.AppendEntriesRequest {
	index := n.fsm.applied.Load()
	self := n.transport.EncodePeer(n.cfg.ID, "")
	return &raft.AppendEntriesRequest{
		RPCHeader:         raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self},
		Term:              n.Term(),
		PrevLogEntry:      index,
		PrevLogTerm:       n.history.findTerm(index),
		LeaderCommitIndex: index,
	}
}

// awaitConfirmation waits until peer id has confirmed, in the given term, that it has stored the log up
// to index. It returns false if ctx is done first.
func (t *Transport) awaitConfirmation(ctx context.Context, id raft.ServerID, term, index uint64) bool {
	for {
		news := t.watchConfirmations()
		if have, ok := t.findMatchIndex(id, term); ok && have >= index {
			return true
		}
		select {
		case <-news:
		case <-ctx.Done():
			return false
		}
	}
}

// watchConfirmations returns a channel that is closed the next time any peer confirms that it has
// stored log entries.
func (t *Transport) watchConfirmations() <-chan struct{} {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	return t.matchChanged
}
