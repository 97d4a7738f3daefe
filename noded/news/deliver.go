package news

import (
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// Deliver accepts maps from any sender, because their signatures prove them. Each newer
// map comes into force, even if the call as a whole fails.
func (f *Feed) Deliver(ctx context.Context, d *rpc.MapDelivery) (candmap.Ack, error) {
	ack, err := f.deliverMaps(ctx, d.Maps, d.Docs)
	if trusted, ok := f.takeAwaited(ctx, d, ack, err); ok {
		return trusted, nil
	}
	if err != nil && len(d.Maps) > 0 && needsTrust(cluster.CodeOf(err)) {
		f.untrusted.Store(new(d.Maps[len(d.Maps)-1].Hash()))
	}
	return ack, err
}

// DeliverBeacon accepts a beacon from any sender. It also acknowledges a beacon that is
// not newer than the last one.
func (f *Feed) DeliverBeacon(env candmap.Envelope) (candmap.Ack, error) {
	ctx := context.Background() // the sender's patience ends no poll
	fresh, err := f.deliverBeacon(ctx, env)
	if err != nil {
		return candmap.Ack{}, err
	}
	if fresh {
		f.refused.Store(false)
		f.gossip.Announce(env)
		f.cfg.Changed()
	}
	// An empty delivery changes nothing, and returns the current state.
	return f.cfg.Keeper.Deliver(ctx, nil, nil)
}

// DeliverFirst makes a new node fresh with the map and the beacon of its installation.
// The disk holds the map, but not when it was verified. beacon may be nil.
func (f *Feed) DeliverFirst(ctx context.Context, first candmap.Envelope, beacon *candmap.Envelope) {
	f.cfg.Keeper.Vouch()
	_, err := f.cfg.Keeper.Deliver(ctx, []candmap.Envelope{first}, nil)
	if err == nil && beacon != nil {
		_, err = f.cfg.Keeper.DeliverBeacon(*beacon)
	}
	if err != nil && cluster.CodeOf(err) != cluster.CodeMapOlder {
		f.log.Warn("the first map or beacon of this node was refused", zap.Error(err))
	}
	f.cfg.Changed()
}

// DeliverRecovered puts the map of a recovery in force, as local root requested. The
// recovery keys signed it, so it does not matter how long this node was offline.
func (f *Feed) DeliverRecovered(ctx context.Context, d *rpc.MapDelivery) (candmap.Ack, error) {
	ack, err := f.cfg.Keeper.Deliver(ctx, d.Maps, d.Docs)
	if cluster.CodeOf(err) == cluster.CodeTrustExpired {
		ack, err = f.cfg.Keeper.Trust(ctx, d.Maps[0], d.Maps[0].Hash(), d.Docs)
	}
	if err != nil {
		return ack, err
	}
	f.refused.Store(false)
	f.cfg.Changed()
	return ack, nil
}

// TakeOffered accepts the map of a recovery that was interrupted after its commit.
func (f *Feed) TakeOffered(ctx context.Context, d *rpc.MapDelivery) {
	if _, err := f.cfg.Keeper.Deliver(ctx, d.Maps, d.Docs); err != nil {
		f.logRefusal(f.cfg.Self, "recovered map", err)
		return
	}
	f.log.Warn("the map of an interrupted recovery is in force", zap.Stringer("version", f.cfg.Keeper.View().At()))
	f.cfg.Changed()
}

// ServeMap returns the maps after a version, and the newest beacon.
func (f *Feed) ServeMap(_ context.Context, q *rpc.Request) (any, error) {
	version, onlyNext := strings.CutSuffix(q.Arg(), successorMark)
	from, err := cluster.ParseVersion(version)
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	if onlyNext {
		return rpc.MapPull{Maps: f.findSuccessor(from)}, nil
	}
	pull := rpc.MapPull{Maps: f.cfg.Keeper.Since(from)}
	if b, ok := f.cfg.Keeper.Beacon(); ok {
		pull.Beacon = &b
	}
	return pull, nil
}

// ServeRoster returns one document of the roster.
func (f *Feed) ServeRoster(_ context.Context, q *rpc.Request) (any, error) {
	want, err := cluster.ParseDigest(q.Arg())
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	if r := f.cfg.Keeper.View().Roster; r != nil {
		if doc := r.Docs()[want]; doc != nil {
			return doc, nil
		}
	}
	return nil, cluster.Errorf(cluster.CodeNotFound, "this node has no roster document %s", want.Short())
}

// logRefusal logs that a document from another node was refused.
func (f *Feed) logRefusal(from cluster.NodeID, what string, err error) {
	if err == nil || errors.Is(err, candmap.ErrKnown) || cluster.CodeOf(err) == cluster.CodeMapOlder {
		return
	}
	f.log.Warn("pulled document was refused", zap.Stringer("from", from), zap.String("what", what), zap.Error(err))
}
