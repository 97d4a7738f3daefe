package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// IsAnswering reports whether a server answers the heartbeats of this leader. They are sent
// ten times in each Timing.Heartbeat, so a few lost ones do not matter.
func (n *Node) IsAnswering(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	return time.Since(n.transport.answered[id]) < n.cfg.Timing.Heartbeat*3/2
}

// RefusesLog reports whether a server runs, but claims to have other committed entries than this
// leader, or a later term.
func (n *Node) RefusesLog(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	return n.transport.refusing[id]
}

// noteRefusal records what the result of a message means for RefusesLog. An accepted heartbeat
// means nothing, because it has no entry to compare.
func (t *Transport) noteRefusal(id raft.ServerID, err error, hasStored bool) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()

	switch code := cluster.CodeOf(err); {
	case code == cluster.CodeMapFork, code == cluster.CodeTermOlder:
		t.refusing[id] = true
	case code == cluster.CodeUnavailable, hasStored:
		delete(t.refusing, id)
	}
}
