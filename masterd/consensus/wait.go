package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// waitTimeoutFactor is the timeout for every wait for raft, as a multiple of findEnqueueTimeout (Timing.Hung on a
// healthy disk). Raft itself would wait forever if the voters respond but do not store the log.
const waitTimeoutFactor = 3

// awaitFuture waits for the raft future f and returns its error. It gives up when ctx is done or after
// a timeout, in which case the operation may still be committed later.
func (n *Node) awaitFuture(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	// This goroutine exits when raft resolves f. If raft shuts down first, f may never be resolved.
	go func() { done <- f.Error() }()
	limit := time.NewTimer(waitTimeoutFactor * n.findEnqueueTimeout())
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

// acquireSlot acquires the given number of units from the semaphore that limits concurrent proposals.
// The wait has the same timeout as awaitFuture.
func (n *Node) acquireSlot(ctx context.Context, share int64) error {
	limited, cancel := context.WithTimeout(ctx, waitTimeoutFactor*n.findEnqueueTimeout())
	defer cancel()
	err := n.proposing.Acquire(limited, share)
	if err != nil && ctx.Err() == nil {
		return n.newLaggingError()
	}
	return err
}

// newLaggingError returns the error for a wait for raft that has timed out. Its message lists the
// voters that have not stored the newest log entry.
func (n *Node) newLaggingError() error {
	why := "the reason is unknown"
	if say := n.transport.hooks.Late; say != nil {
		why = say(n.listLagging())
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "no majority of the voters has stored the entry within %s: %s", waitTimeoutFactor*n.findEnqueueTimeout(), why).
		WithHint("the change may still take effect later; gnt-cluster status names the remedies")
}

// mayBeInLog reports whether an entry may have reached raft's log, and so may still be committed,
// although the wait for that entry has ended with err.
func mayBeInLog(err error) bool {
	wasRefused := errors.Is(err, raft.ErrNotLeader) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
		errors.Is(err, raft.ErrEnqueueTimeout)
	return !wasRefused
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
