package gossip

import (
	"context"
	"math"
	"net/netip"
	"sync"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"rolekey/internal/task"
)

// This file sends announcements to other members, in packets of their own. memberlist's queue for
// broadcasts is not used, because it gives a user message only the space that memberlist's messages
// about members leave in a packet. After a restart, a node has such a message to send for every member.
// In a large cluster, those fill all packets for minutes.

// announcer holds the newest announcement, and counts how often it has been sent.
type announcer struct {
	offered chan struct{} // signals that there is a new announcement

	mu     sync.Mutex
	newest announcement
	sent   int // copies of newest that have been sent
}

// offer makes the given announcement the one to send if it is the newest so far, and reports whether it
// did. The remaining copies of an older announcement are not sent.
func (o *announcer) offer(a announcement) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	if !a.newerThan(&o.newest) {
		return false
	}

	o.newest = a
	o.sent = 0
	task.Poke(o.offered)
	return true
}

// reserveRound returns the newest announcement and the number of members to send it to in this round,
// and counts these copies as sent. The parameter members is the number of live members, including
// this node. copies is zero if the announcement has been sent often enough, or if there is no other
// member.
func (o *announcer) reserveRound(members int) (msg []byte, copies int) {
	o.mu.Lock()
	defer o.mu.Unlock()

	total := retransmits * int(math.Ceil(math.Log10(float64(members+1))))
	copies = max(0, min(fanout, members-1, total-o.sent))
	o.sent += copies
	return o.newest.msg, copies
}

// spreadAnnouncements sends each new announcement to random members, in several rounds, until ctx is
// done. A node that knows no other member sends nothing: when it joins one, the push/pull exchange
// carries the announcement.
func (g *Gossip) spreadAnnouncements(ctx context.Context) error {
	for {
		select {
		case <-g.out.offered:
		case <-ctx.Done():
			return nil
		}

		// The first round follows after a random delay, because the master's delivery reaches all nodes
		// at the same moment.
		delay := jitter(gossipEvery)
		for sleep(ctx, delay) && g.sendRound() {
			delay = gossipEvery
		}
	}
}

// sendRound sends the newest announcement to a few random members. It returns false if there was
// nothing to send, or nobody to send it to.
func (g *Gossip) sendRound() bool {
	inst := g.activeInstance.Load()
	if inst == nil {
		return false
	}

	msg, copies := g.out.reserveRound(inst.members.countAlive())
	if copies == 0 {
		return false
	}

	for _, to := range inst.members.chooseAlive(copies, g.cfg.Self) {
		inst.sendAnnouncement(to, msg)
	}
	return true
}

// sendAnnouncement sends msg to the given address as a user message, in one encrypted packet.
func (i *instance) sendAnnouncement(to netip.AddrPort, msg []byte) {
	if err := i.list.SendToAddress(memberlist.Address{Addr: to.String()}, msg); err != nil {
		i.g.log.Debug("cannot send an announcement", zap.Stringer("to", to), zap.Error(err))
	}
}
