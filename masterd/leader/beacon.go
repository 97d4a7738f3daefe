package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/signer"
	"rolekey/rpc"
)

// sendBeacons delivers three beacons in each lease, which tell all nodes that the newest map is
// still current, and another one when requestBeacon asks for it.
func (l *Leader) sendBeacons(ctx context.Context) error {
	for {
		began := time.Now()
		every := l.getPublishedMap().Lease() / 3
		if err := l.sendBeacon(ctx, every); err != nil && ctx.Err() == nil {
			l.cfg.Log.Warn("beacon was not signed by a majority", zap.Error(err))
			every = min(every, time.Second)
		}
		l.wakeReconciler() // the answers say which nodes are behind
		if err := wake.Pause(ctx, every-time.Since(began), l.sooner); err != nil {
			return err
		}
	}
}

// requestBeacon asks for a beacon at once: the lease became shorter, or nodes missed a map.
func (l *Leader) requestBeacon() { wake.Poke(l.sooner) }

// Beacon delivers a beacon to all nodes now.
func (l *Leader) Beacon(ctx context.Context) error { return l.sendBeacon(ctx, beaconTimeout) }

// sendBeacon makes one beacon and delivers it. Each of the two takes at most limit.
func (l *Leader) sendBeacon(ctx context.Context, limit time.Duration) error {
	env, err := l.makeBeacon(ctx, limit)
	if err != nil {
		return err
	}
	l.deliverBeacon(ctx, env, limit)
	return nil
}

// makeBeacon has a majority sign that the newest map is current. That also confirms this
// node's clock. With signer.ErrClockOnly the clock is confirmed, and there is no beacon: the
// voters have evicted the master, or signed a newer map that is not published yet. If
// the wall clock has jumped, the voters decide which time is right.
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

// listTimesToConfirm returns the clock's times in the order in which the voters are asked. After a
// jump so small that a voter may sign both, the wall clock comes first. Otherwise the master would
// never follow a small correction.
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

// A voter that has just received the log is asked again so often, with these pauses.
const (
	firstBeaconRetries = 8
	firstBeaconPause   = 25 * time.Millisecond
)

// makeFirstBeacon is makeBeacon at the start of a term. A voter that was away has stored the log by
// then, but may not have applied the newest map. Without its signature the term would end, and the
// cluster would wait for another election.
func (l *Leader) makeFirstBeacon(ctx context.Context) (candmap.Envelope, error) {
	for retries := 0; ; retries++ {
		began := time.Now()
		env, err := l.makeBeacon(ctx, beaconTimeout)
		timedOut := time.Since(began) >= beaconTimeout // a silent voter is waited for only once
		if retries == firstBeaconRetries || timedOut || !errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}) {
			return env, err
		}
		if retries == 0 {
			l.cfg.Raft.Kick()
		}
		if err := task.Pause(ctx, firstBeaconPause); err != nil {
			return candmap.Envelope{}, err
		}
	}
}
