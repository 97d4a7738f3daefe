package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/signer"
	"rolekey/rpc"
)

// sendBeacons sends beacons to the online nodes until ctx is done. A beacon is a signed statement that
// the newest map is still current. Three are sent per lease period, and an extra one after a call of
// requestBeacon.
func (l *Leader) sendBeacons(ctx context.Context) error {
	for {
		began := time.Now()
		every := l.getPublishedMap().Lease() / 3
		if err := l.sendBeacon(ctx, every); err != nil && ctx.Err() == nil {
			l.cfg.Log.Warn("beacon was not signed by a majority", zap.Error(err))
			every = min(every, time.Second)
		}
		l.wakeReconciler() // the replies to the beacon show which nodes have an outdated map
		if err := task.Pause(ctx, every-time.Since(began), l.beaconWake); err != nil {
			return err
		}
	}
}

// requestBeacon makes sendBeacons send the next beacon immediately. It is called when the lease was
// shortened or when nodes have missed a map.
func (l *Leader) requestBeacon() { task.Poke(l.beaconWake) }

// Beacon delivers a beacon to all nodes now.
func (l *Leader) Beacon(ctx context.Context) error { return l.sendBeacon(ctx, beaconTimeout) }

// sendBeacon collects the signatures for one beacon and delivers it. limit is the timeout for each of
// these two steps.
func (l *Leader) sendBeacon(ctx context.Context, limit time.Duration) error {
	env, err := l.makeBeacon(ctx, limit)
	if err != nil {
		return err
	}
	l.deliverBeacon(ctx, env, limit)
	return nil
}

// makeBeacon returns a beacon in which a majority of the voters attests that the published map is
// current. By signing, the voters also confirm that this node's clock is right. If the wall clock has
// jumped, makeBeacon tries the time with and without the jump, so the voters decide which is right.
//
// The error signer.ErrClockOnly means that the voters accepted the time but did not sign the beacon.
// That happens if the voters have evicted the master listed in the map, or have signed a newer map that
// is not published yet.
func (l *Leader) makeBeacon(ctx context.Context, limit time.Duration) (env candmap.Envelope, err error) {
	times := l.listTimesToConfirm()
	began := time.Now()
	for _, now := range times {
		env, err = l.makeBeaconAt(ctx, limit, now.Add(time.Since(began)))
		if err == nil || errors.Is(err, signer.ErrClockOnly) {
			break
		}
	}
	return env, err
}

// listTimesToConfirm returns the timestamps to try for the next beacon, in order. A voter signs a
// beacon only if the timestamp is close to the voter's own clock.
//
// Normally there is one timestamp, the time on the master's wall clock. If that clock has jumped,
// either the old or the new setting may be right, so there is a timestamp for each. After a large jump,
// the old setting comes first. After a small jump, a voter may accept both settings. The new setting
// then comes first, because the master would otherwise never adopt a small correction of its clock.
func (l *Leader) listTimesToConfirm() []time.Time {
	times := l.clock.listTimes()
	small := 2 * clocks.FindMaxAge(l.cfg.Raft.State().FeatureLevel, l.getPublishedMap().Lease())
	if len(times) > 1 && times[0].Sub(times[1]).Abs() <= small {
		slices.Reverse(times)
	}
	return times
}

func (l *Leader) makeBeaconAt(ctx context.Context, limit time.Duration, now time.Time) (candmap.Envelope, error) {
	held := l.getPublishedMap()
	began := time.Now()
	b := candmap.Beacon{Cluster: held.Cluster, Epoch: held.Epoch, Version: held.Version, Map: held.Hash, Time: candmap.Stamp(now)}
	payload, err := b.Encode()
	if err != nil {
		return candmap.Envelope{}, err
	}

	l.push.contacts.notePublished(b.Time.Add(held.Lease()))
	env := candmap.Envelope{PayloadType: candmap.BeaconType, Payload: payload}
	req := rpc.SignRequest{PayloadType: candmap.BeaconType, Version: held.At(), Hash: held.Hash, Payload: payload, Term: l.cfg.Raft.Term()}

	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	env, err = collectSignatures(asking, l.requestSignature, listVoters(held.Map), []candmap.Authority{held.Authority()}, env, req)
	if errors.Is(err, signer.ErrClockOnly) || (err != nil && l.hasUnpublished()) {
		if err := l.confirmClock(ctx, limit, b.Time.Add(time.Since(began))); err != nil {
			return candmap.Envelope{}, err
		}
		return candmap.Envelope{}, signer.ErrClockOnly
	}
	if err != nil {
		return candmap.Envelope{}, err
	}

	l.clock.noteConfirmed(b.Time.Add(time.Since(began)))
	return env, nil
}

func (l *Leader) deliverBeacon(ctx context.Context, env candmap.Envelope, limit time.Duration) {
	nodes, _, _ := l.listTargets(nil)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	l.push.deliverBeacon(ctx, nodes, env)
}

// How many times, and at what interval, makeFirstBeacon retries while a voter has received the raft log
// but has not applied it yet.
const (
	firstBeaconRetries = 8
	firstBeaconPause   = 25 * time.Millisecond
)

// makeFirstBeacon is like makeBeacon, but retries while a voter does not know the newest map. It is
// used at the start of a term, when a voter that was unreachable has stored the raft log but may not
// have applied it yet. Without that voter's signature the term would end, and the cluster would have to
// wait for another election.
func (l *Leader) makeFirstBeacon(ctx context.Context) (candmap.Envelope, error) {
	for retries := 0; ; retries++ {
		began := time.Now()
		env, err := l.makeBeacon(ctx, beaconTimeout)

		// Do not retry after a timeout, so that an unresponsive voter causes only one wait.
		timedOut := time.Since(began) >= beaconTimeout
		if retries == firstBeaconRetries || timedOut || !errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}) {
			return env, err
		}

		if retries == 0 {
			l.cfg.Raft.Kick()
		}
		if err := task.Pause(ctx, firstBeaconPause, nil); err != nil {
			return candmap.Envelope{}, err
		}
	}
}
