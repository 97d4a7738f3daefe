package consensus

import (
	"context"

	"github.com/hashicorp/raft"

	"rolekey/internal/task"
)

// AnnounceCommit tells each follower which entries this leader has applied, as soon as the follower
// has stored them. Raft sends the same message, but only after a pause. Unlike Kick, AnnounceCommit
// adds no entry to the log, so nobody waits for a disk. It ignores failures, because raft's
// message follows.
func (n *Node) AnnounceCommit(ctx context.Context) {
	commit := n.buildAnnouncement()
	servers, err := n.Servers()
	if err != nil || commit.PrevLogTerm == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.transport.findTimeout())
	defer cancel()
	task.ForEach(servers, task.Unlimited, func(_ int, s raft.Server) {
		// Only the leader of a term gets confirmations in it.
		if s.ID != n.cfg.ID && n.transport.awaitConfirmation(ctx, s.ID, commit.Term, commit.PrevLogEntry) {
			_ = n.transport.callPeerUntil(ctx, s.ID, MessageAppendEntries, wire{Message: commit}, new(raft.AppendEntriesResponse))
		}
	})
}

// buildAnnouncement returns a message without entries that commits the log up to the last applied
// entry. A follower accepts it only if it has that entry with the same term.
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

// awaitConfirmation waits until a peer has confirmed an entry to this node in the given term. It
// returns false if ctx ends first.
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

// watchConfirmations returns a channel that closes at the next confirmation of any peer.
func (t *Transport) watchConfirmations() <-chan struct{} {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	return t.news
}
