package leader

import (
	"context"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A map with many people, sent to many nodes at once, would fill the master's link for seconds, and
// raft's heartbeats would not get through. So the nodes get only its difference from a map that they
// have. What is still large goes to largeAtOnce nodes at a time. A slot is free again after slotTime,
// so silent nodes cannot hold them all; that still limits the rate to about 100 Mbit/s.
const (
	largeMap    = 16 << 10 // bytes; with less, the map is sent as it is
	largeAtOnce = 32
	slotTime    = 500 * time.Millisecond
	maxDeltas   = 16
)

// deltaCache makes each delta once for all nodes.
type deltaCache struct {
	findMap  func(cluster.Digest) (candmap.Envelope, bool)
	previous func() cluster.Digest // of the map before the newest
	level    func() int            // the cluster's feature level

	mu     sync.Mutex
	deltas map[deltaKey]*rpc.MapDelta
}

type deltaKey struct {
	payload *byte // copies of an envelope share it
	held    cluster.Digest
}

// findDelta returns the delta for a node that has acknowledged a map, or nil. If that map is not
// known, the node most likely has the one before the newest.
func (c *deltaCache) findDelta(env candmap.Envelope, held cluster.Digest) *rpc.MapDelta {
	if c.level() < state.LevelScopes { // earlier releases refuse a delta
		return nil
	}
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

// mapCalls are the calls that deliver one map to one node. They share one time limit.
type mapCalls struct {
	*pusher
	node    cluster.NodeID
	limit   time.Duration
	answers bool          // the node is expected to
	took    time.Duration // without the waits for a slot
}

// putNewestMap sends a delta if the map is large. A node that cannot use the delta, such as one of
// an earlier release, gets the map.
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

// putMaps makes one call. A large one waits for a slot, unless the node is not expected to answer.
func (c *mapCalls) putMaps(ctx context.Context, what rpc.MapDelivery) (rpc.MapAck, error) {
	if size := countMapBytes(what); c.answers && size > largeMap && c.size != nil && size*c.size() > heavyDocs {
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
	c.answers = true // only an answer leads to another call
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
