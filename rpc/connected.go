package rpc

import (
	"time"

	"rolekey/cluster"
)

// HasLostConnection reports whether the connection to a daemon has ended although it was used recently.
// It sends nothing. A connection ends immediately when the daemon exits, and within 20 seconds when its
// machine becomes unreachable, because HTTP/2 pings go unanswered.
//
// idle is the time since the last call. If it is two minutes or more, the result is false, because this
// client closes such idle connections itself.
func (c *Client) HasLostConnection(node cluster.NodeID, daemon Daemon, idle time.Duration) bool {
	p := c.findPeer(peerKey{node, daemon})
	p.mu.Lock()
	defer p.mu.Unlock()
	return idle < keepAlive && (p.cur == nil || p.cur.cc.Err() != nil)
}
