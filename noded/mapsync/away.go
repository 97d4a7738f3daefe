package mapsync

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
)

// pollPause is the minimum delay before other nodes are polled again after an inconclusive poll.
const pollPause = time.Second

// A node that was out of contact for longer than a lease may have missed the demotion of voters. The
// keys of these former voters can still sign maps and beacons that this node would accept. So the node
// first asks other nodes in its roster which maps they hold, and candmap.Poll evaluates the answers.

// away holds the state of the polls with which a node confirms maps with other nodes after it has been
// out of contact (see candmap.Doubt).
type away struct {
	pollLock chan struct{} // a lock that serializes polls
	tried    time.Time     // time of the last inconclusive poll; guarded by pollLock
	problem  atomic.Pointer[cluster.Error]
	news     chan struct{} // wakes pullMissing when gossip brings a beacon that needs a poll
}

// Undecided returns the reason why this node, after being out of contact, has not been able to confirm
// the current map with other nodes. It returns nil if there is no such problem.
func (f *Feed) Undecided() *cluster.Error {
	if f.cfg.Keeper.Doubt() == candmap.Sure {
		return nil
	}
	return f.away.problem.Load()
}

// confirmAfterAbsence polls other nodes if this node has been out of contact (see candmap.Doubt), and
// adopts the branch of the map history that most of them hold. If the call was caused by maps that
// another node sent, the argument "offered" holds those maps.
func (f *Feed) confirmAfterAbsence(ctx context.Context, offered []candmap.Envelope) {
	before := f.cfg.Keeper.Doubt()
	if before == candmap.Sure {
		return
	}

	select {
	case f.away.pollLock <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-f.away.pollLock }()

	if now := f.cfg.Keeper.Doubt(); now == candmap.Sure || now < before {
		return // a concurrent call has already polled with success
	}
	if time.Since(f.away.tried) < pollPause {
		return
	}

	held := f.cfg.Keeper.View()
	err := f.askOthers(ctx, held, offered)
	sure := f.cfg.Keeper.Doubt() == candmap.Sure
	if !sure {
		f.away.tried = time.Now()
	}
	if err != nil || sure {
		f.away.noteError(err)
	}

	f.cfg.Changed()
}

// askOthers polls other nodes once for the maps that follow the map in the given view, and applies the
// majority's result.
func (f *Feed) askOthers(ctx context.Context, held *candmap.View, offered []candmap.Envelope) error {
	answers := f.newPoll(held).askNodes(ctx, offered)
	for _, maps := range answers.Answers {
		// Apply the maps of a recovery (a higher epoch) directly, since they need no majority. If that
		// changes the map in force, this poll is obsolete and is not evaluated.
		if lastVersion(maps).Epoch > held.Map.Epoch {
			_, _ = f.cfg.Keeper.Deliver(ctx, maps, nil)
		}
	}
	if f.cfg.Keeper.View().Map != held.Map {
		return nil
	}

	verdict := answers.Weigh(held.Map)
	_, err := f.cfg.Keeper.Resolve(ctx, held, verdict)

	say := f.log.Info
	if verdict.Largest < verdict.Newer || verdict.Strange > 0 {
		// The answers disagree, which may mean that somebody is using the keys of former voters.
		say = f.log.Warn
	}
	say("asked other nodes, because this one was away", zap.Int("answers", verdict.Answers), zap.Int("newer", verdict.Newer),
		zap.Int("agree", verdict.Largest), zap.Int("strange", verdict.Strange), zap.Stringer("version", f.cfg.Keeper.View().At()), zap.Error(err))
	return err
}

// noteError stores err for Undecided to report to the user. A nil err clears it.
func (a *away) noteError(err error) {
	if err == nil {
		a.problem.Store(nil)
		return
	}
	e, ok := err.(*cluster.Error) // other error types have no details worth keeping
	if !ok {
		e = cluster.Errorf(cluster.CodeOf(err), "%v", err)
	}
	a.problem.Store(e)
}

// deliverMaps passes maps and roster documents to the keeper, which verifies and applies them. If the
// keeper refuses because this node has been out of contact, deliverMaps polls other nodes for
// confirmation and tries again.
func (f *Feed) deliverMaps(ctx context.Context, maps []candmap.Envelope, docs [][]byte) (candmap.Ack, error) {
	ack, err := f.cfg.Keeper.Deliver(ctx, maps, docs)
	if cluster.CodeOf(err) == cluster.CodeMapUnconfirmed {
		// Retry even if this call does not poll: a concurrent call may have got the confirmation since
		// the refusal.
		f.confirmAfterAbsence(ctx, maps)
		ack, err = f.cfg.Keeper.Deliver(ctx, maps, docs)
	}
	if cluster.CodeOf(err) == cluster.CodeMapUnconfirmed && f.Undecided() == nil {
		f.away.noteError(err)
	}
	return ack, err
}

// deliverBeacon passes a beacon to candmap.Keeper for verification, and reports whether the beacon was
// new. If this node has been out of contact, deliverBeacon then polls other nodes to confirm this
// node's map.
func (f *Feed) deliverBeacon(ctx context.Context, env candmap.Envelope) (news bool, err error) {
	news, err = f.cfg.Keeper.DeliverBeacon(env)
	if err == nil && f.cfg.Keeper.Doubt() == candmap.DoubtAll {
		f.confirmAfterAbsence(ctx, nil)
	}
	return news, err
}

// onGossipBeacon handles a new beacon that arrived by gossip. If a newer map must be fetched or other
// nodes must be polled, it wakes the goroutines that do so, because the gossip handler must not wait
// for the network.
func (f *Feed) onGossipBeacon() {
	if at, behind := f.cfg.Keeper.Behind(); behind {
		f.announcements.noteVersion(at)
	}
	if f.cfg.Keeper.Doubt() == candmap.DoubtAll {
		task.Poke(f.away.news)
	}
	f.cfg.Changed()
}
