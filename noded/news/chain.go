package news

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

const (
	// chainShare is the time for each node over which requests for the chain are spread. So the
	// candidates get about one request in this time, however large the cluster is.
	chainShare = time.Second
	// chainUnspread is the number of nodes that may ask at once.
	chainUnspread = 10
	// chainPause lets a new map reach all nodes before this one looks for gaps behind it.
	chainPause = time.Second
	// chainPages limits the answers that make up one candidate's chain.
	chainPages = 64
)

// keepChain fetches the changes of authority that this node has not seen, so that its maps follow from
// those of any backup. It does so after it starts, and after it has skipped a map. Nothing waits for it.
func (f *Feed) keepChain(ctx context.Context) error {
	var complete cluster.Version // the chain has no gap up to here
	retry := task.Backoff{First: chainPause, Max: time.Hour}
	for pause := chainPause; ; {
		isDue := func() bool { return f.cfg.Keeper.View().At().Newer(complete) && !f.lacksData() }
		if err := f.awaitChange(ctx, nil, isDue); err != nil {
			return err
		}
		if isFirst := complete == (cluster.Version{}) && pause == chainPause; !isFirst {
			if err := f.pauseChain(ctx, pause); err != nil {
				return err
			}
		}
		if held := f.cfg.Keeper.View().Map; f.holdsAllSince(complete, held.Map) || f.fillChain(ctx, complete, held.At()) {
			complete = held.At()
			pause = chainPause
		} else {
			pause = retry.Next(pause)
		}
	}
}

// pauseChain waits before the next attempt. A candidate waits at most pullMost, because others get
// the chain from it.
func (f *Feed) pauseChain(ctx context.Context, pause time.Duration) error {
	if err := task.Pause(ctx, min(pause, pullMost)); err != nil {
		return err
	}
	return f.awaitChange(ctx, time.After(pause-pullMost), f.isCandidate)
}

// awaitChange waits until the view meets a condition, or until limit, which may be nil.
func (f *Feed) awaitChange(ctx context.Context, limit <-chan time.Time, condition func() bool) error {
	for {
		news := f.cfg.Changes.Wait()
		if condition() {
			return nil
		}
		select {
		case <-news:
		case <-limit:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// holdsAllSince reports whether this node has every map between a version and m.
func (f *Feed) holdsAllSince(since cluster.Version, m *candmap.Map) bool {
	for m.Epoch == since.Epoch && m.Version > since.Version+1 {
		env, ok := f.cfg.Keeper.FindMap(m.Previous)
		if !ok {
			return false
		}
		var err error
		if m, err = candmap.DecodeMap(env.Payload); err != nil {
			return false
		}
	}
	return m.Epoch == since.Epoch
}

// fillChain stores the changes of authority between two versions. It reports whether a candidate
// has sent them, or there is none to ask.
func (f *Feed) fillChain(ctx context.Context, after, before cluster.Version) bool {
	sources := f.Sources()
	for _, from := range sources {
		maps, err := f.fetchChain(ctx, from, after, before)
		if err != nil {
			f.log.Debug("candidate did not send its chain", zap.Stringer("from", from), zap.Error(err))
			continue
		}
		if err = f.cfg.Keeper.Fill(ctx, maps); err == nil {
			return true
		}
		f.logRefusal(from, "chain", err)
	}
	return len(sources) == 0
}

// fetchChain returns the newest candmap.MaxChain changes of authority between two versions, unverified.
func (f *Feed) fetchChain(ctx context.Context, from cluster.NodeID, after, before cluster.Version) (maps []candmap.Envelope, _ error) {
	for range chainPages {
		if err := f.awaitChainTurn(ctx); err != nil {
			return nil, err
		}

		var got rpc.MapPull
		if err := f.callNoded(ctx, from, rpc.MethodMapGet, after.String(), &got); err != nil {
			return nil, err
		}
		if len(got.Maps) == 0 {
			break
		}

		if lastVersion(got.Maps).Newer(f.cfg.Keeper.View().At()) { // it may be a revocation that this node has missed
			f.Take(audit.WithCaller(ctx, audit.Caller{PeerNode: from}), from, &got)
		}

		for _, env := range got.Maps {
			m, err := candmap.DecodeMap(env.Payload)
			if err != nil {
				return nil, err
			}

			after = m.At()
			if !before.Newer(after) {
				return maps, nil
			}
			maps = append(maps[max(0, len(maps)+1-candmap.MaxChain):], env)
		}
	}

	return nil, errors.New("its chain does not reach the map of this node")
}

// awaitChainTurn waits for a random time that grows with the cluster. A candidate does not wait,
// because others get the chain from it.
func (f *Feed) awaitChainTurn(ctx context.Context) error {
	r := f.cfg.Keeper.View().Roster
	if r == nil || len(r.Nodes()) <= chainUnspread {
		return nil
	}
	return f.awaitChange(ctx, time.After(rand.N(time.Duration(len(r.Nodes())-chainUnspread)*chainShare)), f.isCandidate)
}
