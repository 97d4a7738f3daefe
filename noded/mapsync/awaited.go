package mapsync

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// deliveryTimeout is how long the command "noded trust" waits for the master to deliver the confirmed map.
// The master retries its deliveries every few seconds.
const deliveryTimeout = 15 * time.Second

// awaited describes a map that the method Trust expects the master to send. The local administrator has
// confirmed this map by its hash.
//
// If all certificates were renewed while this node was offline, the node cannot authenticate other
// nodes, so Trust cannot fetch the map. The master still knows this node's certificate, and delivers
// the map. The hash authenticates the map, so any sender is acceptable.
type awaited struct {
	hash cluster.Digest
	took chan candmap.Ack // receives the acknowledgement when the map is accepted; capacity 1
}

// expectMap makes Deliver accept the map with the given hash as confirmed by the administrator, until
// the returned function is called.
func (f *Feed) expectMap(hash cluster.Digest) (a *awaited, end func()) {
	a = &awaited{hash: hash, took: make(chan candmap.Ack, 1)}
	f.awaited.Store(a)
	return a, func() { f.awaited.CompareAndSwap(a, nil) }
}

// awaitDelivery waits for the expected map to be delivered, and returns its acknowledgement. It returns
// false if deliveryTimeout elapses or ctx is done first.
func (a *awaited) awaitDelivery(ctx context.Context) (candmap.Ack, bool) {
	limit := time.NewTimer(deliveryTimeout)
	defer limit.Stop()
	select {
	case ack := <-a.took:
		return ack, true
	case <-limit.C:
	case <-ctx.Done():
	}
	return candmap.Ack{}, false
}

// takeAwaited checks whether the message d contains the map that the method Trust is waiting for. It
// returns true if that map is present and was accepted. The parameters ack and refused are the
// result of the normal verification of d. If that verification failed, takeAwaited puts the map in
// force anyway, since the administrator has confirmed the map's hash.
func (f *Feed) takeAwaited(ctx context.Context, d *rpc.MapDelivery, ack candmap.Ack, refused error) (candmap.Ack, bool) {
	a := f.awaited.Load()
	if a == nil {
		return ack, false
	}

	i := slices.IndexFunc(d.Maps, func(env candmap.Envelope) bool { return env.Hash() == a.hash })
	if i < 0 || !f.awaited.CompareAndSwap(a, nil) {
		return ack, false
	}

	if refused != nil {
		var err error
		if ack, err = f.takeTrusted(ctx, a.hash, &foundMap{env: d.Maps[i], docs: d.Docs}); err != nil {
			f.log.Warn("the map that local root confirmed was refused", zap.Error(err))
			return ack, false
		}
	}

	a.took <- ack
	return ack, true
}
