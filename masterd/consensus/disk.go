package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// keyTerm is the key under which raft stores the current term.
const keyTerm = "CurrentTerm"

// retryTerm is the pause between two attempts to store the term.
const retryTerm = 500 * time.Millisecond

// retryingStore is a stable store that keeps trying to store the current term, where raft
// would panic after an error. Until it succeeds, this node does not answer the others.
// When the disk has room again, the node continues by itself.
type retryingStore struct {
	raft.StableStore
	end context.Context // ends with the node
	say func(error)
}

// SetUint64 implements raft.StableStore. If the node is shutting down, it returns without
// storing the term. That is safe because the node sends nothing more, and a vote is
// stored separately.
func (s retryingStore) SetUint64(key []byte, v uint64) error {
	for {
		err := s.StableStore.SetUint64(key, v)
		if err == nil || string(key) != keyTerm {
			return err
		}
		s.say(err)
		select {
		case <-s.end.Done():
			return nil
		case <-time.After(retryTerm):
		}
	}
}

// failingStore is a store that can fail. One in memory cannot.
type failingStore interface{ Problem() string }

var _ failingStore = (*Store)(nil)

// Disk returns why this node cannot store raft's log, or "".
func (n *Node) Disk() string {
	if s, ok := n.cfg.Stable.(failingStore); ok {
		return s.Problem()
	}
	return ""
}

// checkTermStorable refuses a message with a higher term while the disk accepts no writes.
// Otherwise raft would wait for the disk, and block all later messages.
func (n *Node) checkTermStorable(ctx context.Context, term uint64) error {
	if term <= n.Term() || n.Disk() == "" {
		return nil
	}
	if n.probes.Load() > 0 { // another write would only make the disk slower
		return errors.New("an earlier write still waits for the disk")
	}
	return n.storeCommitIndex(ctx)
}

// storeCommitIndex stores how far the log is committed, and so tests whether the stable store accepts a
// write within the time limit. It does not wait for the goroutine that writes, which may hang
// for ever.
func (n *Node) storeCommitIndex(ctx context.Context) error {
	done := make(chan error, 1)
	n.probes.Add(1)
	go func() {
		err := n.cfg.Stable.SetUint64(keyCommitted, n.findCommitIndex())
		n.probes.Add(-1)
		done <- err
	}()

	limit := time.NewTimer(n.cfg.Timing.Hung)
	defer limit.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-limit.C:
		}
		a := n.readActivity()
		if a == (diskActivity{}) || a.silence >= n.cfg.Timing.Hung {
			return fmt.Errorf("%w for %s", errHangs, n.cfg.Timing.Hung)
		}
		limit.Reset(n.cfg.Timing.Hung - a.silence) // it has waited for other writes, which have ended
	}
}

var errHangs = errors.New("the disk has taken no write")

func (n *Node) newRetryingStore(end context.Context) raft.StableStore {
	return retryingStore{n.cfg.Stable, end, func(err error) { n.cfg.Logger.Error("raft waits for its disk", "error", err) }}
}
