package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// watchDisk stops a leader whose disk hangs. Raft's heartbeats do not use the disk, so
// without this check such a leader would lead for ever. The store has a single
// writer, so a hanging write to the log blocks this one, too. Unlike a no-op entry of raft
// it leaves nothing in the log. This goroutine does not use the disk itself. A follower
// writes only if more is committed.
func (n *Node) watchDisk(ctx context.Context) {
	tick := time.NewTicker(n.cfg.Timing.Hung / 4)
	defer tick.Stop()
	for kept := n.floor; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		n.paceHeartbeats()
		if n.Leads() && errors.Is(n.storeCommitIndex(ctx), errHangs) && n.Leads() { // raft notices other errors by itself
			_ = n.transport.Close() // only cancels
			n.cfg.Fatal(fmt.Errorf("raft: this node leads but its disk has taken no write for %s; another candidate takes over", n.cfg.Timing.Hung))
			return
		}
		if done := n.findCommitIndex(); done != kept && !n.Leads() && n.Disk() == "" && n.storeCommitIndex(ctx) == nil {
			kept = done
		}
	}
}
