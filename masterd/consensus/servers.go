package consensus

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Servers returns raft's newest configuration.
func (n *Node) Servers() ([]raft.Server, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("read raft configuration: %w", err)
	}
	return f.Configuration().Servers, nil
}

// Votes reports whether a server is a voter in the newest configuration that this node
// knows.
func (n *Node) Votes(id raft.ServerID) bool {
	servers, err := n.Servers()
	return err == nil && slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}

// CaughtUp reports whether server id has confirmed to this leader that it has stored all but the last
// few log entries. Such a server can be made a voter without delaying commits.
func (n *Node) CaughtUp(id raft.ServerID) bool {
	const nearly = 4
	index, ok := n.transport.findMatchIndex(id, n.Term())
	return ok && index+nearly >= n.LastIndex()
}

// AddNonvoter adds a server that receives the log but has no vote.
func (n *Node) AddNonvoter(ctx context.Context, id raft.ServerID) error {
	n.transport.dropConfirmations(id)
	return addErrorCode("add raft non-voter", n.awaitFuture(ctx, n.raft.AddNonvoter(id, raft.ServerAddress(id), 0, n.findEnqueueTimeout())))
}

// AddVoter makes server id a voter immediately. The server must already have caught up with the log;
// see CaughtUp.
func (n *Node) AddVoter(ctx context.Context, id raft.ServerID) error {
	return addErrorCode("add raft voter", n.awaitFuture(ctx, n.raft.AddVoter(id, raft.ServerAddress(id), 0, n.findEnqueueTimeout())))
}

// DemoteVoter turns server id into a non-voter.
func (n *Node) DemoteVoter(ctx context.Context, id raft.ServerID) error {
	return addErrorCode("demote raft voter", n.awaitFuture(ctx, n.raft.DemoteVoter(id, 0, n.findEnqueueTimeout())))
}

// RemoveServer removes a server from raft's configuration.
func (n *Node) RemoveServer(ctx context.Context, id raft.ServerID) error {
	return addErrorCode("remove raft server", n.awaitFuture(ctx, n.raft.RemoveServer(id, 0, n.findEnqueueTimeout())))
}
