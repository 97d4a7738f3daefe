package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// IsAnswering reports whether a server answers the heartbeats of this leader. They are sent
// ten times in each Timing.Heartbeat, so a few lost ones do not matter.
func (n *Node) IsAnswering(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	return time.Since(n.transport.answered[id]) < n.cfg.Timing.Heartbeat*3/2
}
