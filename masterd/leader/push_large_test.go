package leader

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// largeMapNodes answer deliveries of a large map, and count what they get.
type largeMapNodes struct {
	nobody
	at      cluster.Version
	refusal cluster.Code // of deltas; empty: they are accepted
	silent  []cluster.NodeID

	mu                   sync.Mutex
	bytes, running, most int // the last two count the answered calls with a whole map
	last                 time.Time
}

func (f *largeMapNodes) PutMap(ctx context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error) {
	if d.Delta != nil && f.refusal != "" {
		return rpc.MapAck{}, cluster.Errorf(f.refusal, "no delta")
	}
	if slices.Contains(f.silent, node) {
		<-ctx.Done()
		return rpc.MapAck{}, ctx.Err()
	}
	f.count(countMapBytes(d), len(d.Maps))
	time.Sleep(100 * time.Millisecond)
	f.count(0, -len(d.Maps))
	return rpc.MapAck{Enforced: true, Node: node, Version: f.at, Durable: true, Fresh: true}, nil
}

func (f *largeMapNodes) count(bytes, running int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes, f.running, f.last = f.bytes+bytes, f.running+running, time.Now()
	f.most = max(f.most, f.running)
}

// deliverLargeMap delivers a map of 180 KB to 1000 nodes, the first of which are silent.
func deliverLargeMap(t *testing.T, refusal cluster.Code, silent int) (f *largeMapNodes, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		base := candmap.Envelope{Payload: bytes.Repeat([]byte(`{"person":"name"},`), 10_000)}
		d := delivery{env: candmap.Envelope{Payload: append([]byte(`{"version":2}`), base.Payload...)}, at: cluster.Version{Epoch: 1, Version: 2}}
		d.nodes = nodeIDs(1000)
		f = &largeMapNodes{at: d.at, refusal: refusal, silent: d.nodes[:silent]}
		p, began := fakePusher(f), time.Now()
		p.size, p.largeSlots = func() int { return len(d.nodes) }, make(chan struct{}, largeAtOnce)
		p.deltas.previous = base.Hash
		p.deltas.findMap = func(hash cluster.Digest) (candmap.Envelope, bool) { return base, hash == base.Hash() }
		if o := p.deliverToAll(t.Context(), d, nil); len(o.missed) != silent {
			t.Errorf("%d nodes missed the map, want %d", len(o.missed), silent)
		}
		p.drainDeliveries()
		for _, n := range d.nodes[silent:] {
			if !p.contacts.getContact(n).isAwaited() {
				t.Fatal("the wait for a slot makes a node count as slow")
			}
		}
		took = f.last.Sub(began)
	})
	return f, took
}

func TestLargeMapGoesAsDelta(t *testing.T) {
	if f, took := deliverLargeMap(t, "", 100); f.bytes > 1000*100 || took > 100*time.Millisecond {
		t.Errorf("the nodes got %d bytes in %s", f.bytes, took)
	}
}

func TestWholeLargeMapIsPaced(t *testing.T) {
	for _, refusal := range []cluster.Code{cluster.CodeNotFound, cluster.CodeBadFormat} {
		if f, took := deliverLargeMap(t, refusal, 2*largeAtOnce); f.most > largeAtOnce || took > 5*time.Second {
			t.Errorf("%s: %d maps at once, the last after %s", refusal, f.most, took)
		}
	}
}

func (*largeMapNodes) Clock(context.Context, cluster.NodeID) (time.Time, error) {
	return time.Time{}, context.DeadlineExceeded
}
