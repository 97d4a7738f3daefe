package gossip

import "net/netip"

// Receive is the function that memberlist calls with a message.
func Receive(g *Gossip, msg []byte) { g.receive(msg) }

// Waiting counts the messages in the mailbox.
func Waiting(g *Gossip) int {
	g.in.mu.Lock()
	defer g.in.mu.Unlock()
	return len(g.in.msgs)
}

// Send sends any message to a member, as it would send an announcement.
func Send(g *Gossip, to netip.AddrPort, msg []byte) {
	g.activeInstance.Load().sendAnnouncement(to, msg)
}

// Limits for the tests of the largest cluster.
const (
	MaxMembers = maxMembers
	MaxStream  = maxStream
	MetaSize   = metaSize
)
