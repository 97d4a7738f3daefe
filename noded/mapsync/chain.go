package mapsync

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

const (
	// chainShare, multiplied by the number of nodes, is roughly the period over which nodes spread
	// their requests for old maps. So the candidates get about one request per chainShare, however
	// large the cluster is.
	chainShare = time.Second

	// chainUnspread is the cluster size up to which nodes request old maps without a random delay.
	chainUnspread = 10

	// chainPause is the delay between getting a new map and fetching missed older ones. It lets the new
	// map reach all nodes first.
	chainPause = time.Second

	// chainPages is the maximum number of requests for reading one candidate's chain of maps.
	chainPages = 64
)

// keepChain fills the gaps in this node's chain. The chain consists of the stored maps that changed the
// signing authority (the voters' keys). With a complete chain, this node's map can be verified starting
// from the map in any backup. keepChain fetches the missing maps at startup and whenever the node has
// skipped a version. It works in the background, and delays nothing else.
func (f *Feed) keepChain(ctx context.Context) error {
	var complete cluster.Version // version up to which the chain has no gaps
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

// pauseChain waits for the duration pause before the next attempt to fill the chain of maps. A
// candidate waits at most maxPullDelay, because other nodes get the chain from it.
func (f *Feed) pauseChain(ctx context.Context, pause time.Duration) error {
	if err := task.Pause(ctx, min(pause, maxPullDelay), nil); err != nil {
		return err
	}
	return f.awaitChange(ctx, time.After(pause-maxPullDelay), f.isCandidate)
}

// awaitChange waits until condition returns true, and checks it whenever the node's view changes. It
// also returns nil when limit fires. A nil limit means no timeout.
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

// holdsAllSince reports whether this node has stored every map between the given version and the map m.
// It returns false if the two belong to different epochs.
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

// fillChain fetches and stores the maps that changed the signing authority (the voters' keys) between
// the two given versions. It returns true if it succeeded, or if there is no other candidate to ask.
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

// fetchChain asks one node for the maps that changed the signing authority (the voters' keys) between
// the two given versions. It returns at most the newest candmap.MaxChain of these maps, unverified.
func (f *Feed) fetchChain(ctx context.Context, from cluster.NodeID, after, before cluster.Version) (maps []candmap.Envelope, _ error) {
	for range chainPages {
		if err := f.delayChainRequest(ctx); err != nil {
			return nil, err
		}

		var got rpc.MapPull
		if err := f.callNoded(ctx, from, rpc.MethodMapGet, after.String(), &got); err != nil {
			return nil, err
		}
		if len(got.Maps) == 0 {
			break
		}

		// Apply a newer map at once: it may contain a revocation that this node has missed.
		if lastVersion(got.Maps).Newer(f.cfg.Keeper.View().At()) {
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

// delayChainRequest delays a request for old maps by a random time that grows with the cluster size, to
// spread the load. A candidate does not wait, because other nodes get those maps from it.
func (f *Feed) delayChainRequest(ctx context.Context) error {
	r := f.cfg.Keeper.View().Roster
	if r == nil || len(r.Nodes()) <= chainUnspread {
		return nil
	}
	return f.awaitChange(ctx, time.After(rand.N(time.Duration(len(r.Nodes())-chainUnspread)*chainShare)), f.isCandidate)
}
