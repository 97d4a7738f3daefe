package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// IsAnswering reports whether server id has answered this leader within the last 1.5 times
// Timing.Heartbeat. The leader sends several heartbeats in that time, so a few lost ones do not change
// the result.
func (n *Node) IsAnswering(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	return time.Since(n.transport.answered[id]) < n.cfg.Timing.Heartbeat*3/2
}

// RefusesLog reports whether server id is running but rejects this leader's log. Such a server claims
// to have different committed entries, or to be in a later term.
func (n *Node) RefusesLog(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	return n.transport.refusing[id]
}

// noteRefusal records whether server id rejects this leader's log; see RefusesLog. err is the result of
// an AppendEntries call to that server. hasStored is true if the server accepted a request other than a
// heartbeat.
//
// An accepted heartbeat does not clear a recorded rejection. Heartbeats contain no entries, so they do
// not show whether the two logs agree.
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
