package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/callerror"
	"rolekey/masterd/internal/health"
	"rolekey/rpc"
)

// A node whose delivery has timed out is slow, and not down, if it answers a health call meanwhile. That
// call needs no disk. No publication waits longer for such a node, but the end of a command does.

const (
	// slowLimit is the longest wait at the end of a command.
	slowLimit = 15 * time.Second
	// healthMemory is how long an answer to a health call counts. It covers the longest delivery.
	healthMemory = slowLimit + 2*pushTimeout
	slowRetry    = 200 * time.Millisecond
)

// probeIfLate makes a health call to a node unless stop is called soon.
func (p *pusher) probeIfLate(ctx context.Context, node cluster.NodeID) (stop func() bool) {
	return time.AfterFunc(p.scaleTimeout(slowAnswer), func() { p.startBackground(func() { p.probeHealth(ctx, node) }) }).Stop
}

// probeHealth reports whether a node answers a health call, and notes that.
func (p *pusher) probeHealth(parent context.Context, node cluster.NodeID) bool {
	ctx, cancel := slack.WithTimeout(parent, pushTimeout-slowAnswer)
	defer cancel()
	_, err := p.call.Clock(ctx, node)
	p.contacts.mu.Lock()
	defer p.contacts.mu.Unlock()
	c := p.contacts.nodes[node]
	if err == nil {
		c.healthy = time.Now()
	} else if parent.Err() == nil {
		c.healthy = time.Time{}
	}
	p.contacts.nodes[node] = c
	return err == nil
}

// markIfSlow adds callerror.ErrSlow to the timeout of a call to a node that has just answered a health call.
func (c Contact) markIfSlow(err error) error {
	if errors.Is(err, context.DeadlineExceeded) && time.Since(c.healthy) < slack.Add(healthMemory) {
		return fmt.Errorf("%w (%w)", callerror.ErrSlow, err)
	}
	return err
}

// isSlow reports whether a node lacks a map for no other known reason than time.
func (c Contact) isSlow(at cluster.Version) bool {
	if c.Failures > 0 {
		return c.silence == health.Slow
	}
	return c.slow > 0 && at.Newer(c.Ack.Version)
}

// findSlow returns the names of the slow nodes among those that have missed the map.
func (l *Leader) findSlow(o Outcome) (names []string) {
	for _, id := range o.missed {
		if l.Contact(id).isSlow(l.getPublishedMap().At()) {
			names = append(names, string(l.cfg.Raft.State().NameOf(id)))
		}
	}
	return names
}

// isWorthWaiting reports whether a node is slow, or its masterd is, which raft's heartbeats show to run.
func (l *Leader) isWorthWaiting(node cluster.NodeID) bool {
	c := l.Contact(node)
	at := l.getPublishedMap().At()
	hasSlowMasterd := c.Failures == 0 && c.lagsOnlyInMasterd(at) && (node == l.cfg.Self || l.cfg.Raft.IsAnswering(l.findServerID(node)))
	return c.isSlow(at) || hasSlowMasterd
}

// awaitSlowNode delivers the newest map until a node has confirmed it, or is not merely slow.
func (l *Leader) awaitSlowNode(ctx context.Context, node cluster.NodeID, since time.Time) {
	ctx, cancel := context.WithDeadline(ctx, since.Add(slowLimit))
	defer cancel()
	l.push.countDelivery(node, 1)
	defer l.push.countDelivery(node, -1)
	for l.isWorthWaiting(node) && l.push.probeHealth(ctx, node) {
		_, _ = l.push.deliverWithin(ctx, node, rpc.MapDelivery{Maps: []candmap.Envelope{l.getPublishedMap().Envelope}}, slowLimit) // it notes the result
		if l.isWorthWaiting(node) && task.Pause(ctx, slowRetry) != nil {
			return
		}
	}
}
