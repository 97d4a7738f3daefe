package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// patience limits every wait for raft, as a multiple of Timing.Hung. Raft itself would
// wait for ever if the voters answer but do not store the log.
const patience = 3

// awaitFuture waits for a raft future until ctx ends or the time limit is reached. The entry may
// still be committed later.
func (n *Node) awaitFuture(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // ends when raft answers, at the latest at shutdown
	limit := time.NewTimer(patience * n.findEnqueueLimit())
	defer limit.Stop()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-limit.C:
		return n.newLaggingError()
	}
}

// acquireSlot waits for permission to propose, with the same time limit.
func (n *Node) acquireSlot(ctx context.Context, share int64) error {
	limited, cancel := context.WithTimeout(ctx, patience*n.findEnqueueLimit())
	defer cancel()
	err := n.proposing.Acquire(limited, share)
	if err != nil && ctx.Err() == nil {
		return n.newLaggingError()
	}
	return err
}

// newLaggingError returns an error that names the voters which have not stored the log.
func (n *Node) newLaggingError() error {
	why := "the reason is unknown"
	if say := n.transport.hooks.Late; say != nil {
		why = say(n.listLagging())
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "no majority of the voters has stored the entry within %s: %s", patience*n.findEnqueueLimit(), why).
		WithHint("the change may still take effect later; gnt-cluster status names the remedies")
}

// addErrorCode adds error codes to raft's errors, so that callers can react to them.
func addErrorCode(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return cluster.Errorf(cluster.CodeNotMaster, "%s: this node is not, or no longer, the master", what)
	case errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, context.DeadlineExceeded):
		return cluster.Errorf(cluster.CodeNoQuorum, "%s: no majority of the voters answered: %v", what, err)
	default:
		return fmt.Errorf("%s: %w", what, err)
	}
}
