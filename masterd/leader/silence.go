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

// A node that heard nothing for the trust period refuses every change of the authority, until it gets a
// beacon for the map that it holds. Voters sign no such beacon after they have signed the change. So
// after a long outage the beacon must come first.

const (
	// longSilence is shorter than the trust period, because nodes may have heard less than this one.
	longSilence    = candmap.TrustPeriod / 2
	beaconPatience = 3 * time.Second
)

// wasSilent reports whether the newest time that this node heard is so old that the trust of nodes
// may have expired.
func (l *Leader) wasSilent() bool { return l.now().Sub(l.cfg.Keeper.Lease().Last()) > longSilence }

// restoreTrust prepares the nodes for a committed map, if that changes the authority after a long
// silence. It does nothing for them if too many voters have signed that map already.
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
	l.push.deliverToAll(ctx, l.buildDelivery(l.cfg.Keeper.View().Roster), nil) // a beacon counts only with its map
	l.endSilence(ctx, env)
	return nil
}

// awaitBeacon is makeBeacon, which asks again for beaconPatience if the voters only confirm the clock.
// A voter that has just started does not know yet how far its log is committed.
func (l *Leader) awaitBeacon(ctx context.Context) (candmap.Envelope, error) {
	for began := time.Now(); ; {
		l.cfg.Raft.Kick()
		if err := task.Pause(ctx, publishPause); err != nil {
			return candmap.Envelope{}, err
		}
		env, err := l.makeBeacon(ctx, beaconTimeout)
		if !errors.Is(err, signer.ErrClockOnly) || time.Since(began) > beaconPatience {
			return env, err
		}
	}
}

// endSilence delivers the first beacon after a long silence, and waits for the nodes. They ask one
// another before they accept it, and a change of the authority must not overtake that.
func (l *Leader) endSilence(ctx context.Context, beacon candmap.Envelope) {
	l.deliverBeacon(ctx, beacon, l.push.scaleTimeout(beaconTimeout))
	if _, err := l.cfg.Keeper.DeliverBeacon(beacon); err != nil {
		l.cfg.Log.Info("the first beacon after a long silence is out of date", zap.Error(err))
	}
}

// keepSigned gives a signed map of this node's log to its keeper. The long-range rule does not stop
// that: without the map there would be no master, and so no hash for local root to confirm.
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
