package consensus

import (
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// InstallSnapshot implements raft.Transport. It sends the snapshot in one message.
//
// Raft also calls it, again and again, for a server that is down or demoted. So it first sends a
// heartbeat, and reads data only if the server answers. Raft's own heartbeats would not do, because
// they may notice a returning server a second late, and raft would then wait before it tries again.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if args.Size > maxSnapshot {
		return fmt.Errorf("send snapshot: %d bytes, the limit is %d", args.Size, maxSnapshot)
	}
	ctx, cancel := context.WithTimeout(t.ctx, snapshotTimeout)
	defer cancel()

	// The content of the answer does not matter, because the answer to the snapshot is checked.
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: args.RPCHeader, Term: args.Term}
	if err := t.callPeerUntil(ctx, id, MessageAppendEntries, wire{Message: heartbeat}, new(raft.AppendEntriesResponse)); err != nil {
		return err
	}

	if err := t.sendSnapshot(ctx, id, args, resp, data); err != nil {
		return err
	}
	return t.checkTerm(id, args.Term, resp.Term)
}

// sendSnapshot reads the snapshot from data, and sends it as a MessageRawSnapshot.
// The body is not streamed, so that the call can be repeated if its connection turns out to be dead.
func (t *Transport) sendSnapshot(
	ctx context.Context, id raft.ServerID, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	defer releaseMemory(args.Size)

	body, err := encodeRawSnapshot(args, data)
	if err != nil {
		return err
	}
	return t.sendBody(ctx, id, MessageRawSnapshot, body, resp)
}
