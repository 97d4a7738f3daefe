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
		n.paceHeartbeats()
		if n.Leads() && errors.Is(n.storeCommitIndex(ctx), errHangs) && n.Leads() { // raft notices other errors by itself
			_ = n.transport.Close() // only cancels
			n.cfg.Fatal(fmt.Errorf("raft: this node leads but its disk has taken no write for %s; another candidate takes over", n.cfg.Timing.Hung))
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

func isRoleChange(o *raft.Observation) bool {
	_, is := o.Data.(raft.RaftState)
	return is
}

// hasUnkeptCommits reports whether more is committed than this node has stored as a follower.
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
