package news

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// awaitedLimit is how long noded trust waits for a delivery. The master tries every few
// seconds.
const awaitedLimit = 15 * time.Second

// awaited is a map that local root has confirmed by its hash, but that no node could
// provide. This happens when all certificates were renewed while this node was offline,
// because it then cannot authenticate other nodes. The master still knows this node's
// certificate and delivers the map. The hash proves the map, so any sender will do.
type awaited struct {
	hash cluster.Digest
	took chan candmap.Ack // buffered, for one acknowledgement
}

// expectMap accepts the map from deliveries until end is called.
func (f *Feed) expectMap(hash cluster.Digest) (a *awaited, end func()) {
	a = &awaited{hash: hash, took: make(chan candmap.Ack, 1)}
	f.awaited.Store(a)
	return a, func() { f.awaited.CompareAndSwap(a, nil) }
}

// awaitDelivery waits for the delivery. ok is false if none arrived in time.
func (a *awaited) awaitDelivery(ctx context.Context) (candmap.Ack, bool) {
	limit := time.NewTimer(awaitedLimit)
	defer limit.Stop()
	select {
	case ack := <-a.took:
		return ack, true
	case <-limit.C:
	case <-ctx.Done():
	}
	return candmap.Ack{}, false
}

// takeAwaited puts the awaited map in force if a delivery contains it. The keeper alone
// would have refused it.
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
