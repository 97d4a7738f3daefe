package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/internal/wake"
)

// watchDisk stops a leader whose disk hangs. Raft's heartbeats do not use the disk, so
// without this check such a leader would lead for ever. The store has a single
// writer, so a hanging write to the log blocks this one, too. Unlike a no-op entry of raft
// it leaves nothing in the log. This goroutine does not use the disk itself. A follower
// writes only if more is committed, and sleeps until then.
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

		leads := n.Leads() // a later change is in roles
		if leads {
			n.led.setNow()
		}
		n.adjustTimeouts()

		if err := n.checkLeader(ctx); err != nil && n.Leads() {
			_ = n.transport.Close() // only cancels
			n.cfg.Fatal(err)
			return
		}

		if done := n.findCommitIndex(); done != n.kept.Load() && !n.Leads() && n.Disk() == "" && n.storeCommitIndex(ctx) == nil {
			n.kept.Store(done)
		}

		if !leads && !n.hasUnkeptCommits() {
			n.awaitDiskWork(ctx, roles)
			tick.Reset(round)
		}
	}
}

// checkLeader returns an error if this node leads, and only a restart can end that or make it work.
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

// isDiskHung stores the commit index. If that is stored already, it leaves a slow disk to other writes.
func (n *Node) isDiskHung(ctx context.Context) bool {
	done := n.findCommitIndex()
	if a := n.readActivity(); done == n.kept.Load() && a.silence < 2*a.write {
		return false
	}
	err := n.storeCommitIndex(ctx)
	if err == nil {
		n.kept.Store(done)
	}
	return errors.Is(err, errHangs) // raft notices other errors by itself
}

// isTransferHung reports whether raft still refuses entries long after a transfer has ended. It then does
// so for ever, also in later terms (hashicorp/raft#696).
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

// hasUnkeptCommits reports whether more is committed than this node has stored.
func (n *Node) hasUnkeptCommits() bool { return n.findCommitIndex() != n.kept.Load() }

// noteCommits wakes the watchdog if a message has committed more entries.
func (n *Node) noteCommits() {
	if n.hasUnkeptCommits() {
		wake.Poke(n.commits)
	}
}

// awaitDiskWork waits until more is committed, or this node may have become leader.
func (n *Node) awaitDiskWork(ctx context.Context, roles <-chan raft.Observation) {
	select {
	case <-roles:
	case <-n.commits:
	case <-ctx.Done():
	}
}
