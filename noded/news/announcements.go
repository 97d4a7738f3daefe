package news

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// Limits of the rounds in which a node asks for announced maps. For each node of a large
// cluster the pauses are longer by pullShare. So all nodes together begin at most 250
// rounds a second, whoever sends announcements.
const (
	fetchPauseFirst = 500 * time.Millisecond // the shortest pause
	fetchPauseMax   = 15 * time.Second       // the longest pause, unless the cluster is large
	fetchRound      = 4 * time.Second        // for all answers
	fetchSources    = 4                      // candidates to ask, and as many other nodes
)

// announcements name newer maps that this node cannot verify. If it missed that
// the voters changed, it still trusts a former voter, and needs the maps in between. But
// whoever has the gossip key can invent an announcement.
type announcements struct {
	news   chan struct{} // there is an announcement
	warned bool          // warnOfUnverified has logged; only fetchAnnouncedMaps uses it

	mu  sync.Mutex
	top cluster.Version // the newest version since the last call of take
}

// noteVersion notes an announcement. It does not block.
func (r *announcements) noteVersion(at cluster.Version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at.Newer(r.top) {
		r.top = at
	}
	wake.Poke(r.news)
}

// popNewest returns the newest version that was announced, and forgets it.
func (r *announcements) popNewest() cluster.Version {
	r.mu.Lock()
	defer r.mu.Unlock()
	top := r.top
	r.top = cluster.Version{}
	return top
}

// fetchAnnouncedMaps asks other nodes for the maps that were announced, in one round at a
// time. While rounds bring nothing, each pause is twice as long as the one before. A newer
// map ends the pause.
func (f *Feed) fetchAnnouncedMaps(ctx context.Context) error {
	var pause time.Duration
	for {
		select {
		case <-f.announcements.news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		// Others heard it, too, and the master may be delivering the map.
		if err := wake.Pause(ctx, rand.N(f.computeFetchPause(0)), nil); err != nil {
			return err
		}

		held := f.cfg.Keeper.View().Map
		wanted := f.announcements.popNewest()
		if held == nil || !wanted.Newer(held.At()) {
			continue
		}

		f.askPeers(ctx, wanted)
		pause = f.computeFetchPause(pause)
		changed, err := f.awaitOtherMap(ctx, pause/2+rand.N(pause), held)
		if err != nil {
			return err
		}
		if changed {
			pause = 0
		}

		f.warnOfUnverified(pause, wanted)
		if at, behind := f.cfg.Keeper.Behind(); behind {
			f.announcements.noteVersion(at) // voters proved it, so it needs no further announcement
		}
	}
}

// warnOfUnverified logs once that no node could send what gossip tells of.
func (f *Feed) warnOfUnverified(pause time.Duration, wanted cluster.Version) {
	all := f.computeFetchPause(pause) == pause
	if all && !f.announcements.warned {
		f.log.Warn("gossip tells of a newer map, but no other node sends it: "+
			"either this node cannot reach those that have it, or somebody with the gossip key invents maps",
			zap.Stringer("wanted", wanted), zap.Stringer("held", f.cfg.Keeper.View().At()))
	}
	f.announcements.warned = all
}

// computeFetchPause returns the pause that follows the given one.
func (f *Feed) computeFetchPause(last time.Duration) time.Duration {
	first := fetchPauseFirst
	if r := f.cfg.Keeper.View().Roster; r != nil {
		first = max(first, time.Duration(len(r.Nodes()))*pullShare)
	}
	return task.Backoff{First: first, Max: max(first, fetchPauseMax)}.Next(last)
}

// awaitOtherMap waits for d, or until another map than held is in force, and reports whether one is.
func (f *Feed) awaitOtherMap(ctx context.Context, d time.Duration, held *candmap.Verified) (changed bool, err error) {
	end := time.Now().Add(d)
	for {
		news := f.cfg.Changes.Wait()
		changed := f.cfg.Keeper.View().Map != held
		left := time.Until(end)
		if changed || left <= 0 {
			return changed, nil
		}
		if err := wake.Pause(ctx, left, news); err != nil {
			return false, err
		}
	}
}

// askPeers asks one node after another, until this node holds the wanted map or a
// newer one. Nodes that lie or are silent do not keep the others from being asked.
func (f *Feed) askPeers(ctx context.Context, wanted cluster.Version) {
	ctx, cancel := context.WithTimeout(ctx, fetchRound)
	defer cancel()
	held := f.cfg.Keeper.View().At()
	nodes := f.chooseSources()
	askInTurn(ctx, nodes, f.askPeer, func(error) bool { return !wanted.Newer(f.cfg.Keeper.View().At()) })
	if now := f.cfg.Keeper.View().At(); now.Newer(held) {
		f.log.Info("asked other nodes for a map that gossip told of", zap.Stringer("before", held), zap.Stringer("version", now))
	}
}

// askPeer fetches the maps after the one in force. What the node says about this one's
// membership does not count, because it may be no candidate.
func (f *Feed) askPeer(ctx context.Context, node cluster.NodeID) error {
	var got rpc.MapPull
	if err := f.callNoded(ctx, node, rpc.MethodMapGet, f.cfg.Keeper.View().At().String(), &got); err != nil {
		return err
	}
	f.Take(audit.WithCaller(ctx, audit.Caller{PeerNode: node}), node, &got)
	return nil
}

// chooseSources returns random candidates that this node knows, and then random other nodes.
// Candidates have all earlier maps. The others help if no known candidate has the newest
// one, or none answers.
func (f *Feed) chooseSources() []cluster.NodeID {
	candidates := f.Sources()
	rand.Shuffle(len(candidates), func(a, b int) { candidates[a], candidates[b] = candidates[b], candidates[a] })
	return append(candidates[:min(len(candidates), fetchSources)], f.chooseNormalNodes()...)
}

// chooseNormalNodes returns a few random online nodes that are no candidates.
func (f *Feed) chooseNormalNodes() []cluster.NodeID {
	v := f.cfg.Keeper.View()
	var others []cluster.NodeID
	if v.Roster != nil {
		for _, n := range v.Roster.Nodes() {
			if n.UUID != f.cfg.Self && !n.Flags.Offline && v.Map.Candidate(n.UUID) == nil {
				others = append(others, n.UUID)
			}
		}
	}
	rand.Shuffle(len(others), func(a, b int) { others[a], others[b] = others[b], others[a] })
	return others[:min(len(others), fetchSources)]
}
