package mapsync

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits for the rounds in which a node requests a map that gossip has announced. In a large cluster,
// the randomized delay between rounds averages at least pullShare times the number of nodes. So all
// nodes together start at most about 250 rounds a second, even under a flood of announcements.
const (
	fetchPauseFirst = 500 * time.Millisecond // initial delay between rounds
	fetchPauseMax   = 15 * time.Second       // maximum delay between rounds, unless the cluster is large
	fetchRound      = 4 * time.Second        // timeout for a whole round
	fetchSources    = 4                      // a round asks up to this many candidates, and as many other nodes
)

// announcements collects gossip about newer maps. This node cannot verify such an announcement if the
// node has missed a change of the voters. The node then still trusts a former voter, and must fetch the
// maps that it has missed. But an unverified announcement may also be forged by anybody with the gossip
// key.
type announcements struct {
	news   chan struct{} // signals that an announcement has arrived
	warned bool          // true if warnOfUnverified has logged; used only by fetchAnnouncedMaps

	mu  sync.Mutex
	top cluster.Version // newest map version announced since the last popNewest
}

// noteVersion records that the given map version was announced, and wakes fetchAnnouncedMaps. It does
// not block.
func (r *announcements) noteVersion(at cluster.Version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at.Newer(r.top) {
		r.top = at
	}
	task.Poke(r.news)
}

// popNewest returns and clears the newest announced map version.
func (r *announcements) popNewest() cluster.Version {
	r.mu.Lock()
	defer r.mu.Unlock()
	top := r.top
	r.top = cluster.Version{}
	return top
}

// fetchAnnouncedMaps requests the maps that gossip announces from other nodes, one round at a time,
// until ctx is done. The delay between rounds doubles while they yield nothing. The arrival of a newer
// map ends the delay and resets it.
func (f *Feed) fetchAnnouncedMaps(ctx context.Context) error {
	var pause time.Duration
	for {
		select {
		case <-f.announcements.news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		// Wait for a random time first: other nodes have received the same announcement, and the master
		// may be about to deliver the map anyway.
		if err := task.Pause(ctx, rand.N(f.computeFetchPause(0)), nil); err != nil {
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
			// A verified beacon proves that this version exists, so retry without waiting for another
			// announcement.
			f.announcements.noteVersion(at)
		}
	}
}

// warnOfUnverified logs a warning that no node has sent the announced map version. It logs once, when
// the delay between attempts (the argument pause) has reached its maximum.
func (f *Feed) warnOfUnverified(pause time.Duration, wanted cluster.Version) {
	all := f.computeFetchPause(pause) == pause
	if all && !f.announcements.warned {
		f.log.Warn("gossip tells of a newer map, but no other node sends it: "+
			"either this node cannot reach those that have it, or somebody with the gossip key invents maps",
			zap.Stringer("wanted", wanted), zap.Stringer("held", f.cfg.Keeper.View().At()))
	}
	f.announcements.warned = all
}

// computeFetchPause returns the next backoff delay between attempts to fetch a map. last is the
// previous delay, or 0 for the first one.
func (f *Feed) computeFetchPause(last time.Duration) time.Duration {
	first := fetchPauseFirst
	if r := f.cfg.Keeper.View().Roster; r != nil {
		first = max(first, time.Duration(len(r.Nodes()))*pullShare)
	}
	return task.Backoff{First: first, Max: max(first, fetchPauseMax)}.Next(last)
}

// awaitOtherMap waits up to d for another map to replace the given one as the map in force. It reports
// whether the map was replaced.
func (f *Feed) awaitOtherMap(ctx context.Context, d time.Duration, held *candmap.Verified) (changed bool, err error) {
	end := time.Now().Add(d)
	for {
		news := f.cfg.Changes.Wait()
		changed := f.cfg.Keeper.View().Map != held
		left := time.Until(end)
		if changed || left <= 0 {
			return changed, nil
		}
		if err := task.Pause(ctx, left, news); err != nil {
			return false, err
		}
	}
}

// askPeers requests maps from one node after another, until this node has the given map version or a
// newer one. A node that lies or does not answer cannot keep the others from being asked.
func (f *Feed) askPeers(ctx context.Context, wanted cluster.Version) {
	ctx, cancel := context.WithTimeout(ctx, fetchRound)
	defer cancel()
	held := f.cfg.Keeper.View().At()
	nodes := f.chooseSources()
	askOneByOne(ctx, nodes, f.askPeer, func(error) bool { return !wanted.Newer(f.cfg.Keeper.View().At()) })
	if now := f.cfg.Keeper.View().At(); now.Newer(held) {
		f.log.Info("asked other nodes for a map that gossip told of", zap.Stringer("before", held), zap.Stringer("version", now))
	}
}

// askPeer fetches from node the maps that are newer than the one in force, and applies them. Unlike
// Ask, it does not take a refusal as a sign that this node was removed, because node may not be a
// candidate.
func (f *Feed) askPeer(ctx context.Context, node cluster.NodeID) error {
	var got rpc.MapPull
	if err := f.callNoded(ctx, node, rpc.MethodMapGet, f.cfg.Keeper.View().At().String(), &got); err != nil {
		return err
	}
	f.Take(audit.WithCaller(ctx, audit.Caller{PeerNode: node}), node, &got)
	return nil
}

// chooseSources returns the nodes to ask for an announced map: a few random candidates, followed by a
// few random regular nodes. Candidates come first because they have all earlier maps. The regular nodes
// help if all known candidates are unresponsive or lack the newest map.
func (f *Feed) chooseSources() []cluster.NodeID {
	candidates := f.Sources()
	rand.Shuffle(len(candidates), func(a, b int) { candidates[a], candidates[b] = candidates[b], candidates[a] })
	return append(candidates[:min(len(candidates), fetchSources)], f.chooseNormalNodes()...)
}

// chooseNormalNodes returns up to fetchSources random other nodes that are neither candidates nor
// offline.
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
