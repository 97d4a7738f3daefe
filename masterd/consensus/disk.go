package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// keyTerm is the key under which raft stores the current term.
const keyTerm = "CurrentTerm"

// termRetryDelay is the delay between two attempts to write the current term to disk.
const termRetryDelay = 500 * time.Millisecond

// retryingStore wraps a stable store and retries a failed write of the current term, because raft would
// panic on that error. Until the write succeeds, this node does not answer the other servers. Once the
// disk has room again, the node continues without intervention.
type retryingStore struct {
	raft.StableStore
	end      context.Context // cancelled when the Node shuts down
	logError func(error)
}

// SetUint64 implements raft.StableStore. It retries a failed write of the current term until the write
// succeeds or the node shuts down. On shutdown it returns nil without having stored the term. That is
// safe because the node sends no more messages, and votes are stored separately.
func (s retryingStore) SetUint64(key []byte, v uint64) error {
	for {
		err := s.StableStore.SetUint64(key, v)
		if err == nil || string(key) != keyTerm {
			return err
		}
		s.logError(err)
		select {
		case <-s.end.Done():
			return nil
		case <-time.After(termRetryDelay):
		}
	}
}

// failingStore is implemented by stores that can report a disk problem. An in-memory store does not
// implement it.
type failingStore interface{ Problem() string }

var _ failingStore = (*Store)(nil)

// Disk describes the disk problem that keeps this node from storing raft's log. It returns "" if there
// is none.
func (n *Node) Disk() string {
	if s, ok := n.cfg.Stable.(failingStore); ok {
		return s.Problem()
	}
	return ""
}

// FindDiskFault describes why this node could not store the next change, or returns "". Unlike Disk, it
// also reports faults that only prevent new files, such as maps and snapshots. The node can still vote
// with these, so they must not affect elections.
func (n *Node) FindDiskFault() string {
	if s, ok := n.cfg.Stable.(*Store); ok {
		return cmp.Or(s.Problem(), checkNewFiles(filepath.Dir(s.path)))
	}
	return n.Disk()
}

// mentionDisk adds a pointer to this node's disk to err, the error of a commit, if that disk has a
// problem. An error that has a code already explains itself, and is returned unchanged.
func (n *Node) mentionDisk(err error) error {
	if cluster.CodeOf(err) != cluster.CodeInternal || n.Disk() == "" {
		return err
	}
	return fmt.Errorf("%w; the master's disk has a problem, for which gnt-cluster status has the remedy", err)
}

// checkTermStorable returns an error if an incoming message has a higher term than this node while the
// disk accepts no writes. Raft would have to store that term, and would block all later messages while
// it waits for the disk.
func (n *Node) checkTermStorable(ctx context.Context, term uint64) error {
	if term <= n.Term() || n.Disk() == "" {
		return nil
	}
	if n.probes.Load() > 0 {
		// A test write is still pending. Do not start another, which would only slow the disk down.
		return errors.New("an earlier write still waits for the disk")
	}
	return n.storeCommitIndex(ctx)
}

// storeCommitIndex writes the commit index to the stable store, which also tests whether the disk
// accepts writes. It returns errHangs if the disk completes no write for Timing.Hung. In that case it
// abandons the writing goroutine, which may hang forever.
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
		// Keep waiting: this write was queued behind others, and the disk has completed one of them
		// recently.
		limit.Reset(n.cfg.Timing.Hung - a.silence)
	}
}

var errHangs = errors.New("the disk has taken no write")

func (n *Node) newRetryingStore(end context.Context) raft.StableStore {
	return retryingStore{n.cfg.Stable, end, func(err error) { n.cfg.Logger.Error("raft waits for its disk", "error", err) }}
}
