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
	"rolekey/masterd/health"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Sending a map to a node may time out although the node answers a health probe, which needs no disk
// access. Such a node is considered slow rather than down. The publication of a map does not wait
// beyond the timeout for a slow node. A command, however, waits for slow nodes before finishing.

const (
	// slowLimit is how long a command waits for slow nodes, at most, before it finishes.
	slowLimit = 15 * time.Second
	// healthMemory is how long a successful health probe is taken as evidence that the node is up. It
	// exceeds the duration of the longest delivery.
	healthMemory = slowLimit + 2*pushTimeout
	slowRetry    = 200 * time.Millisecond
)

// probeIfLate schedules a health probe of node for when the caller's own request has taken longer than
// slowAnswer. The caller calls stop when its request returns, which cancels a probe that has not
// started.
func (p *pusher) probeIfLate(ctx context.Context, node cluster.NodeID) (stop func() bool) {
	return time.AfterFunc(p.scaleTimeout(slowAnswer), func() { p.startBackground(func() { p.probeHealth(ctx, node) }) }).Stop
}

// probeHealth reports whether node answers a cheap call, the query for its time, and records the result
// in the node's Contact.
func (p *pusher) probeHealth(parent context.Context, node cluster.NodeID) bool {
	ctx, cancel := slack.WithTimeout(parent, pushTimeout-slowAnswer)
	defer cancel()
	_, err := p.call.Clock(ctx, node)

	p.contacts.mu.Lock()
	defer p.contacts.mu.Unlock()

	c := p.contacts.nodes[node]
	if err == nil {
		c.probedAt = time.Now()
	} else if parent.Err() == nil {
		c.probedAt = time.Time{}
	}
	p.contacts.nodes[node] = c
	return err == nil
}

// markIfSlow wraps err with verify.ErrSlow if err is a timeout and the node has recently answered a
// health probe. Otherwise it returns err unchanged.
func (c Contact) markIfSlow(err error) error {
	if errors.Is(err, context.DeadlineExceeded) && time.Since(c.probedAt) < slack.Add(healthMemory) {
		return fmt.Errorf("%w (%w)", verify.ErrSlow, err)
	}
	return err
}

// isSlow reports whether slowness is the only known reason why the node has not confirmed the given map
// version.
func (c Contact) isSlow(at cluster.Version) bool {
	if c.Failures > 0 {
		return c.silence == health.Slow
	}
	return c.slow > 0 && at.Newer(c.Ack.Version)
}

// findSlow returns the names of the nodes in o.missed that have not confirmed the published map merely
// because they are slow.
func (l *Leader) findSlow(o Outcome) (names []string) {
	for _, id := range o.missed {
		if l.Contact(id).isSlow(l.getPublishedMap().At()) {
			names = append(names, string(l.cfg.Raft.State().NameOf(id)))
		}
	}
	return names
}

// isWorthWaiting reports whether node is likely to confirm the published map if it is given more time.
// That is the case if the node is merely slow, or if only its masterd is behind and raft's heartbeats
// show that this masterd is running.
func (l *Leader) isWorthWaiting(node cluster.NodeID) bool {
	c := l.Contact(node)
	at := l.getPublishedMap().At()
	hasSlowMasterd := c.Failures == 0 && c.lagsOnlyInMasterd(at) && (node == l.cfg.Self || l.cfg.Raft.IsAnswering(l.findServerID(node)))
	return c.isSlow(at) || hasSlowMasterd
}

// awaitSlowNode repeatedly delivers the newest map to a slow node. It returns when the node has
// confirmed the map or shows a problem other than slowness. It gives up after slowLimit, counted from
// the argument since.
func (l *Leader) awaitSlowNode(ctx context.Context, node cluster.NodeID, since time.Time) {
	ctx, cancel := context.WithDeadline(ctx, since.Add(slowLimit))
	defer cancel()
	l.push.countDelivery(node, 1)
	defer l.push.countDelivery(node, -1)
	for l.isWorthWaiting(node) && l.push.probeHealth(ctx, node) {
		// deliverWithin records its result in the node's Contact, where isWorthWaiting reads it.
		_, _ = l.push.deliverWithin(ctx, node, rpc.MapDelivery{Maps: []candmap.Envelope{l.getPublishedMap().Envelope}}, slowLimit)
		if l.isWorthWaiting(node) && task.Pause(ctx, slowRetry, nil) != nil {
			return
		}
	}
}
