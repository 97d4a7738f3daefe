package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
)

// A node that has received no map or beacon for candmap.TrustPeriod refuses every change of the map's
// signing keys, until it gets a beacon for the map that it holds. Once the voters have signed such a
// change, they sign no more beacons for the old map. So after a long outage, the master must send a
// beacon before it publishes the change.

const (
	// longSilence is the time without a map or beacon after which the master assumes a long outage. It
	// is shorter than the trust period, because other nodes may have been out of contact for longer
	// than this one.
	longSilence        = candmap.TrustPeriod / 2
	beaconRetryTimeout = 3 * time.Second
)

// wasSilent reports whether this node's last map or beacon is so old that the trust period may have
// expired on some nodes.
func (l *Leader) wasSilent() bool { return l.now().Sub(l.cfg.Keeper.Lease().Last()) > longSilence }

// restoreTrust prepares the nodes for the next committed map, if that map changes the signing keys
// after a long outage. The nodes may refuse such a change until they get a new beacon for the published
// map. So restoreTrust sends the published map and such a beacon.
//
// A voter that has already signed the next map refuses to sign this beacon. If too many voters refuse,
// restoreTrust sends nothing.
func (l *Leader) restoreTrust(ctx context.Context, next state.ChainEntry) error {
	if !l.wasSilent() {
		return nil
	}

	held := l.getPublishedMap()
	m, err := candmap.DecodeMap(next.Payload)
	if err != nil || m.Authority().Equal(held.Authority()) {
		return err
	}

	env, err := l.awaitBeacon(ctx)
	switch {
	case errors.Is(err, signer.ErrClockOnly):
		return nil
	case err != nil:
		return fmt.Errorf("confirm map %s after a long silence: %w", held.At(), err)
	}

	// Deliver the map first, because a beacon has an effect only on nodes that hold its map.
	l.push.deliverToAll(ctx, l.buildDelivery(l.cfg.Keeper.View().Roster), nil)
	l.endSilence(ctx, env)
	return nil
}

// awaitBeacon is like makeBeacon, but retries for up to beaconRetryTimeout while the voters accept the
// beacon's time but refuse to sign. A voter that has just started may do that, because it does not know
// yet how much of its log is committed.
func (l *Leader) awaitBeacon(ctx context.Context) (candmap.Envelope, error) {
	for began := time.Now(); ; {
		l.cfg.Raft.Kick()
		if err := task.Pause(ctx, publishPause, nil); err != nil {
			return candmap.Envelope{}, err
		}
		env, err := l.makeBeacon(ctx, beaconTimeout)
		if !errors.Is(err, signer.ErrClockOnly) || time.Since(began) > beaconRetryTimeout {
			return env, err
		}
	}
}

// endSilence delivers the first beacon after a long outage, and waits for the nodes' answers. The nodes
// check with one another before they accept this beacon, and a map that changes the signing keys must
// not arrive before they have finished.
func (l *Leader) endSilence(ctx context.Context, beacon candmap.Envelope) {
	l.deliverBeacon(ctx, beacon, l.push.scaleTimeout(beaconTimeout))
	if _, err := l.cfg.Keeper.DeliverBeacon(beacon); err != nil {
		l.cfg.Log.Info("the first beacon after a long silence is out of date", zap.Error(err))
	}
}

// keepSigned puts env, a signed map from this node's own raft log, into the local map store. After a
// long outage, the store normally refuses a map with new signing keys, until the administrator confirms
// the map's hash with "noded trust". keepSigned bypasses this rule. The administrator gets that hash
// from the master, and without the map there would be no master.
func (l *Leader) keepSigned(ctx context.Context, env candmap.Envelope) error {
	docs := l.cfg.Raft.State().Roster().DocList()
	_, err := l.cfg.Keeper.Deliver(ctx, []candmap.Envelope{env}, docs)
	if cluster.CodeOf(err) != cluster.CodeTrustExpired {
		return err
	}
	l.cfg.Log.Warn("a change of who may sign maps was interrupted by a long outage; " +
		"on each node whose noded status asks for it, run noded trust HASH with the hash that gnt-cluster map shows")
	_, err = l.cfg.Keeper.DeliverCommitted(ctx, env, docs)
	return err
}
