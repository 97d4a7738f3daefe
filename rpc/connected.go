package rpc

import (
	"time"

	"rolekey/cluster"
)

// HasLostConnection reports whether a recently used connection to a daemon has ended. It sends nothing.
// A connection ends immediately when the daemon exits. If the daemon's machine becomes unreachable,
// unanswered HTTP/2 pings end the connection within 20 seconds.
//
// The argument idle is the time since the last call. After two minutes or more, the result is false,
// because this client closes such idle connections itself.
func (c *Client) HasLostConnection(node cluster.NodeID, daemon Daemon, idle time.Duration) bool {
	p := c.findPeer(peerKey{node, daemon})
	p.mu.Lock()
	defer p.mu.Unlock()
	return idle < keepAlive && (p.cur == nil || p.cur.cc.Err() != nil)
}
