package leader

import (
	"context"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// Limits for delivering large maps. Sending a map with many administrators to many nodes at once would
// saturate the master's link for seconds, and block raft's heartbeats. So each node gets only a delta
// against a map that it already has. Messages that are still large go to at most largeAtOnce nodes at a
// time. Each of these slots is released after slotTime at the latest, so that unresponsive nodes cannot
// occupy them all. That still limits the rate to about 100 Mbit/s.
const (
	largeMap    = 16 << 10 // size in bytes up to which a map is sent whole rather than as a delta
	largeAtOnce = 32
	slotTime    = 500 * time.Millisecond
	maxDeltas   = 16
)

// deltaCache caches the deltas between maps, so that each delta is computed once rather than once per
// node.
type deltaCache struct {
	findMap  func(cluster.Digest) (candmap.Envelope, bool)
	previous func() cluster.Digest // returns the hash of the map that precedes the newest

	mu     sync.Mutex
	deltas map[deltaKey]*rpc.MapDelta
}

type deltaKey struct {
	payload *byte // address of the new map's payload; the same in all copies of the signed map
	held    cluster.Digest
}

// findDelta returns the delta from a node's current map to the map env. The argument held is the hash
// of the map that the node has acknowledged. If the master cannot find a map with that hash, it assumes
// that the node has the second newest map. findDelta returns nil if no delta is available.
func (c *deltaCache) findDelta(env candmap.Envelope, held cluster.Digest) *rpc.MapDelta {
	c.mu.Lock()
	defer c.mu.Unlock()

	key := deltaKey{&env.Payload[0], held}
	if d, ok := c.deltas[key]; ok {
		return d
	}

	if c.deltas == nil || len(c.deltas) == maxDeltas {
		c.deltas = map[deltaKey]*rpc.MapDelta{}
	}

	base, ok := c.findMap(held)
	if !ok {
		base, ok = c.findMap(c.previous())
	}
	c.deltas[key] = nil
	if ok {
		c.deltas[key] = rpc.MakeMapDelta(base, env)
	}
	return c.deltas[key]
}

// mapCalls tracks the sequence of calls that deliver one map to one node. The calls share a single
// timeout, limit.
type mapCalls struct {
	*pusher
	node          cluster.NodeID
	limit         time.Duration
	expectsAnswer bool          // whether the node is expected to answer
	took          time.Duration // total duration of the calls so far, excluding waits for largeSlots
}

// putNewestMap sends the map to the node, as a delta if the map is large. If the node cannot use the
// delta, for example because it lacks the previous map or is too old, the whole map is sent.
func (c *mapCalls) putNewestMap(ctx context.Context, what rpc.MapDelivery) (rpc.MapAck, error) {
	if len(what.Maps) != 1 || len(what.Maps[0].Payload) <= largeMap {
		return c.putMaps(ctx, what)
	}
	d := c.deltas.findDelta(what.Maps[0], c.contacts.getContact(c.node).Ack.Hash)
	if d == nil {
		return c.putMaps(ctx, what)
	}
	ack, err := c.putMaps(ctx, rpc.MapDelivery{Delta: d, Docs: what.Docs})
	if code := cluster.CodeOf(err); code == cluster.CodeNotFound || code == cluster.CodeBadFormat {
		return c.putMaps(ctx, what)
	}
	return ack, err
}

// putMaps makes one PutMap call within the remaining time. A large message first waits for a slot in
// largeSlots, unless the node is not expected to answer.
func (c *mapCalls) putMaps(ctx context.Context, what rpc.MapDelivery) (rpc.MapAck, error) {
	if size := countMapBytes(what); c.expectsAnswer && size > largeMap && c.size != nil && size*c.size() > maxBroadcastBytes {
		release, err := c.takeLargeSlot(ctx)
		if err != nil {
			return rpc.MapAck{}, err
		}
		defer release()
	}

	ctx, cancel := slack.WithTimeout(ctx, c.scaleTimeout(c.limit)-c.took)
	defer cancel()

	began := time.Now()
	ack, err := c.call.PutMap(ctx, c.node, what)
	c.took += time.Since(began)
	c.expectsAnswer = true // a further call is made only if the node has answered this one
	return ack, err
}

func (p *pusher) takeLargeSlot(ctx context.Context) (release func(), err error) {
	select {
	case p.largeSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	free := sync.OnceFunc(func() { <-p.largeSlots })
	timer := time.AfterFunc(slotTime, free)
	return func() { timer.Stop(); free() }, nil
}

func countMapBytes(d rpc.MapDelivery) (size int) {
	for _, m := range d.Maps {
		size += len(m.Payload)
	}
	if d.Delta != nil {
		size += len(d.Delta.Envelope.Payload)
	}
	return size
}
