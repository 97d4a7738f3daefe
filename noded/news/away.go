package news

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/wake"
)

// pollPause is the shortest time between a poll that led to nothing and the next one.
const pollPause = time.Second

// A node that heard nothing for longer than a lease may have missed that voters lost their
// role. Their keys can still sign maps and beacons that this node would believe. So it
// first asks other nodes of its roster which maps they hold; candmap.Poll decides.

// away asks the roster while the keeper has a doubt.
type away struct {
	turn    chan struct{} // one poll at a time
	tried   time.Time     // the last poll that left a doubt; guarded by turn
	problem atomic.Pointer[cluster.Error]
	news    chan struct{} // gossip has brought a beacon
}

// Undecided returns why this node does not follow the others, or nil.
func (f *Feed) Undecided() *cluster.Error {
	if f.cfg.Keeper.Doubt() == candmap.Sure {
		return nil
	}
	return f.away.problem.Load()
}

// settleDoubt asks other nodes if this one was away, and follows the branch that most of
// them hold. offered are maps that somebody delivers.
func (f *Feed) settleDoubt(ctx context.Context, offered []candmap.Envelope) {
	before := f.cfg.Keeper.Doubt()
	if before == candmap.Sure {
		return
	}

	select {
	case f.away.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-f.away.turn }()

	if now := f.cfg.Keeper.Doubt(); now == candmap.Sure || now < before {
		return // another call has settled it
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

// askOthers asks other nodes once, and does what most of them say.
func (f *Feed) askOthers(ctx context.Context, held *candmap.View, offered []candmap.Envelope) error {
	answers := f.newPoll(held).askNodes(ctx, offered)
	for _, maps := range answers.Answers {
		// A recovery needs no majority, and what follows it is another question.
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
		say = f.log.Warn // somebody may have the keys of former voters
	}
	say("asked other nodes, because this one was away", zap.Int("answers", verdict.Answers), zap.Int("newer", verdict.Newer),
		zap.Int("agree", verdict.Largest), zap.Int("strange", verdict.Strange), zap.Stringer("version", f.cfg.Keeper.View().At()), zap.Error(err))
	return err
}

// noteError keeps the error for people.
func (a *away) noteError(err error) {
	if err == nil {
		a.problem.Store(nil)
		return
	}
	e, ok := err.(*cluster.Error) // others say nothing that helps
	if !ok {
		e = cluster.Errorf(cluster.CodeOf(err), "%v", err)
	}
	a.problem.Store(e)
}

// deliverMaps has the keeper accept maps. If this node was away, it asks others first.
func (f *Feed) deliverMaps(ctx context.Context, maps []candmap.Envelope, docs [][]byte) (candmap.Ack, error) {
	ack, err := f.cfg.Keeper.Deliver(ctx, maps, docs)
	if cluster.CodeOf(err) == cluster.CodeMapUnconfirmed {
		f.settleDoubt(ctx, maps) // another call may have settled it since the refusal
		ack, err = f.cfg.Keeper.Deliver(ctx, maps, docs)
	}
	if cluster.CodeOf(err) == cluster.CodeMapUnconfirmed && f.Undecided() == nil {
		f.away.noteError(err)
	}
	return ack, err
}

// deliverBeacon has the keeper accept a beacon in the same way.
func (f *Feed) deliverBeacon(ctx context.Context, env candmap.Envelope) (news bool, err error) {
	news, err = f.cfg.Keeper.DeliverBeacon(env)
	if err == nil && f.cfg.Keeper.Doubt() == candmap.DoubtAll {
		f.settleDoubt(ctx, nil)
	}
	return news, err
}

// heardByGossip has others settle a doubt or fetch the map, because gossip must not wait
// for answers.
func (f *Feed) heardByGossip() {
	if at, behind := f.cfg.Keeper.Behind(); behind {
		f.announcements.noteVersion(at)
	}
	if f.cfg.Keeper.Doubt() == candmap.DoubtAll {
		wake.Poke(f.away.news)
	}
	f.cfg.Changed()
}
