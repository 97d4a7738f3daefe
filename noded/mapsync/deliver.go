package mapsync

import (
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// Deliver verifies and applies the maps in d. Any sender is acceptable, because maps are signed. Each
// valid newer map comes into force, even if the call as a whole fails.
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

// DeliverBeacon verifies and applies a beacon from any sender, and passes a new one on by gossip. It
// also acknowledges a beacon that is not newer than the last one.
func (f *Feed) DeliverBeacon(env candmap.Envelope) (candmap.Ack, error) {
	// The beacon may trigger a poll of other nodes, which the sender's timeout must not cancel.
	ctx := context.Background()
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

// DeliverFirst starts the lease of a newly installed node. It passes the map and the beacon from the
// node's installation to candmap.Keeper. The map is already on disk, but the disk does not record when
// the map was verified. The beacon may be nil.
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

// DeliverRecovered puts the map of a cluster recovery in force, at the local administrator's request.
// The recovery keys have signed it, so it is accepted however long this node was offline.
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

// TakeOffered applies the map of an interrupted cluster recovery. masterd had committed the recovery,
// but noded had not received the new map yet.
func (f *Feed) TakeOffered(ctx context.Context, d *rpc.MapDelivery) {
	if _, err := f.cfg.Keeper.Deliver(ctx, d.Maps, d.Docs); err != nil {
		f.logRefusal(f.cfg.Self, "recovered map", err)
		return
	}
	f.log.Warn("the map of an interrupted recovery is in force", zap.Stringer("version", f.cfg.Keeper.View().At()))
	f.cfg.Changed()
}

// ServeMap handles a request for the maps after the version in the request's argument, and adds the
// newest beacon. If the argument ends in successorMark, it returns only the directly following map.
func (f *Feed) ServeMap(_ context.Context, q *rpc.Request) (any, error) {
	version, onlyNext := strings.CutSuffix(q.Arg(), successorMark)
	from, err := cluster.ParseVersion(version)
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}

	if onlyNext {
		return rpc.MapPull{Maps: f.findSuccessor(from)}, nil
	}

	pull := rpc.MapPull{Maps: f.cfg.Keeper.Since(from), Stale: !f.cfg.Keeper.Fresh()}
	if b, ok := f.cfg.Keeper.Beacon(); ok {
		pull.Beacon = &b
	}
	return pull, nil
}

// ServeRoster handles a request for one document of the roster (the list of nodes), identified by its
// digest.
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

// logRefusal logs that a document from another node was refused with err. It logs nothing if err is
// nil, or if the document was merely old or already known.
func (f *Feed) logRefusal(from cluster.NodeID, what string, err error) {
	if err == nil || errors.Is(err, candmap.ErrKnown) || cluster.CodeOf(err) == cluster.CodeMapOlder {
		return
	}
	f.log.Warn("pulled document was refused", zap.Stringer("from", from), zap.String("what", what), zap.Error(err))
}
