package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/internal/task"
)

// watchDisk periodically writes the commit index to disk. If that write hangs on a leader, watchDisk
// stops the node. Raft's heartbeats do not use the disk, so a leader with a hung disk would otherwise
// lead forever.
//
// The store runs one write at a time, so this test also detects a hanging write to the log. Unlike
// appending a no-op entry, the test leaves nothing in the log. The write runs in another goroutine, so
// that watchDisk itself cannot hang. On a follower, watchDisk sleeps until there is a new commit index
// to write.
func (n *Node) watchDisk(ctx context.Context) {
	roles := make(chan raft.Observation, 1)
	n.raft.RegisterObserver(raft.NewObserver(roles, false, isRoleChange))

	round := n.cfg.Timing.Hung / 4
	tick := time.NewTicker(round)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		leads := n.Leads() // a role change after this line is signalled on the channel roles
		if leads {
			n.led.setNow()
		}
		n.adjustTimeouts()

		if err := n.checkLeader(ctx); err != nil && n.Leads() {
			_ = n.transport.Close() // cannot fail; it only cancels a context
			n.cfg.Fatal(err)
			return
		}

		if done := n.findCommitIndex(); done != n.savedCommitIndex.Load() && !n.Leads() && n.Disk() == "" && n.storeCommitIndex(ctx) == nil {
			n.savedCommitIndex.Store(done)
		}

		if !leads {
			n.testIdleDisk(ctx)
		}

		if !leads && !n.hasUnsavedCommits() {
			n.awaitDiskWork(ctx, roles)
			tick.Reset(round)
		}
	}
}

// checkLeader returns an error if this node leads and its disk or a leadership transfer hangs. Only a
// restart can make such a leader step down or work again.
func (n *Node) checkLeader(ctx context.Context) error {
	switch {
	case !n.Leads():
	case n.isDiskHung(ctx):
		return fmt.Errorf("raft: this node leads but its disk has taken no write for %s; another candidate takes over", n.cfg.Timing.Hung)
	case n.isTransferHung(ctx):
		return errors.New("raft: a transfer of leadership does not end, so this node can commit nothing until it restarts")
	}
	return nil
}

// isDiskHung writes the commit index to disk and reports whether the write hangs. To leave a slow disk
// free for other writes, it skips the test if the index is already saved and the disk was active a
// moment ago.
func (n *Node) isDiskHung(ctx context.Context) bool {
	done := n.findCommitIndex()
	if a := n.readActivity(); done == n.savedCommitIndex.Load() && a.silence < 2*a.write {
		return false
	}
	err := n.storeCommitIndex(ctx)
	if err == nil {
		n.savedCommitIndex.Store(done)
	}
	return errors.Is(err, errHangs) // raft notices other errors by itself
}

// isTransferHung reports whether raft still rejects new entries with ErrLeadershipTransferInProgress
// long after a leadership transfer has finished. Raft never recovers from that state, not even in later
// terms (hashicorp/raft#696).
func (n *Node) isTransferHung(ctx context.Context) bool {
	ended := n.transferEnded.Load()
	if ended == nil || time.Since(*ended) < 2*n.transport.findTimeout() || n.handing.Load() > 0 {
		return false
	}

	round := n.cfg.Timing.Hung / 4
	ctx, cancel := context.WithTimeout(ctx, round)
	defer cancel()

	last := n.LastIndex()
	err := n.awaitFuture(ctx, n.raft.Barrier(round))
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return n.handing.Load() == 0 && n.transferEnded.Load() == ended
	}

	if n.LastIndex() > last && n.Leads() {
		n.transferEnded.CompareAndSwap(ended, nil)
	}
	return false
}

func isRoleChange(o *raft.Observation) bool {
	_, is := o.Data.(raft.RaftState)
	return is
}

// hasUnsavedCommits reports whether the commit index has changed since it was last saved to disk.
func (n *Node) hasUnsavedCommits() bool { return n.findCommitIndex() != n.savedCommitIndex.Load() }

// noteCommits wakes watchDisk if there is a new commit index to save, and lets watchLeader extend its
// sleep. It is called after raft has handled a message.
func (n *Node) noteCommits() {
	task.Poke(n.handled)
	if n.hasUnsavedCommits() {
		task.Poke(n.commits)
	}
}

// maxDiskIdle is how long a follower's disk may go without a write before it is tested.
const maxDiskIdle = 15 * time.Second

// testIdleDisk writes the commit index if nothing was written for maxDiskIdle. Only a write shows that a
// disk has begun to fail or hang, or works again. Node.Disk reports the result.
func (n *Node) testIdleDisk(ctx context.Context) {
	if a := n.readActivity(); !a.isWriting && a.silence >= maxDiskIdle {
		_ = n.storeCommitIndex(ctx) // the store records the error
	}
}

// awaitDiskWork blocks until the commit index advances, this node's raft role changes, maxDiskIdle has
// passed, or ctx is done.
func (n *Node) awaitDiskWork(ctx context.Context, roles <-chan raft.Observation) {
	select {
	case <-roles:
	case <-n.commits:
	case <-time.After(maxDiskIdle):
	case <-ctx.Done():
	}
}
