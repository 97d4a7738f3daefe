package rpc

import (
	"time"

	"rolekey/cluster"
)

// HasLostConnection reports whether the connection to a daemon has ended although it was used
// recently. It sends nothing. A connection ends at once when the daemon does, and within 20
// seconds when its machine is cut off, because HTTP/2's pings stay unanswered. idle is the
// time since the last call: after long, this client has closed the connection itself.
func (c *Client) HasLostConnection(node cluster.NodeID, daemon Daemon, idle time.Duration) bool {
	p := c.findPeer(peerKey{node, daemon})
	p.mu.Lock()
	defer p.mu.Unlock()
	return idle < keepAlive && (p.cur == nil || p.cur.cc.Err() != nil)
}
