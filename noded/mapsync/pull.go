package mapsync

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Delays between attempts to pull missing maps, beacons or roster documents from other nodes.
const (
	pullFirst    = 200 * time.Millisecond
	maxPullDelay = 15 * time.Second
	pullIdle     = time.Minute

	// pullAway is the maximum delay between pulls while no candidate answers, so that a candidate that
	// comes back is found within a second. With more than 150 nodes, the maximum is pullShare times the
	// number of nodes instead, to spread the load.
	pullAway  = 600 * time.Millisecond
	pullShare = 4 * time.Millisecond

	// hedgeDelay is how long a node waits for one candidate before it also asks the next
	// one, because a machine without power never answers.
	hedgeDelay = 250 * time.Millisecond
)

// pullMissing fetches from the candidates whatever this node lacks, until ctx is done: a beacon while
// its map is stale, a map that a beacon proves to exist, and roster documents. The map is stale at
// startup, so the first pull happens at once.
func (f *Feed) pullMissing(ctx context.Context) error {
	wait := pullFirst
	for {
		news := f.cfg.Changes.Wait()
		f.warnRemoved()

		if !f.lacksData() {
			wait = pullFirst
			if err := task.Pause(ctx, f.chooseIdleTime(ctx), news); err != nil {
				return err
			}
			continue
		}

		if answered := f.pullRound(ctx); f.lacksData() {
			if err := task.Pause(ctx, task.Jitter(wait), f.away.news); err != nil {
				return err
			}
			wait = task.Backoff{First: pullFirst, Max: f.pullLimit(answered)}.Next(wait)
		}
	}
}

// chooseIdleTime returns how long the pull loop may sleep when nothing is missing. After this node was
// out of contact, other nodes must confirm its map. If too few have done so, chooseIdleTime first polls
// them again. It returns a shorter time if the map is still unconfirmed.
func (f *Feed) chooseIdleTime(ctx context.Context) time.Duration {
	f.confirmAfterAbsence(ctx, nil)
	if f.cfg.Keeper.Doubt() != candmap.Sure {
		return maxPullDelay
	}
	return pullIdle
}

// pullLimit returns the maximum backoff between pulls. answered is true if a candidate answered the
// last pull. The backoff may then be long, because running candidates announce new maps on their own.
func (f *Feed) pullLimit(answered bool) time.Duration {
	if r := f.cfg.Keeper.View().Roster; !answered && r != nil {
		return min(maxPullDelay, max(pullAway, time.Duration(len(r.Nodes()))*pullShare))
	}
	return maxPullDelay
}

// lacksData reports whether this node needs to pull: a newer map is known to exist, this node's map is
// stale, or this node's roster is incomplete. It returns false if the node has no map at all.
func (f *Feed) lacksData() bool {
	_, behind := f.cfg.Keeper.Behind()
	v := f.cfg.Keeper.View()
	return v.Map != nil && (behind || !f.cfg.Keeper.Fresh() || !v.Complete())
}

// Sources returns the candidates to pull maps from: the master first, then the others in random order.
// This node is left out.
func (f *Feed) Sources() []cluster.NodeID {
	v := f.cfg.Keeper.View()
	if v.Map == nil {
		return nil
	}

	var list []cluster.NodeID
	for _, i := range rand.Perm(len(v.Map.Candidates)) {
		switch id := v.Map.Candidates[i].UUID; id {
		case f.cfg.Self:
		case v.Map.Master:
			list = append([]cluster.NodeID{id}, list...)
		default:
			list = append(list, id)
		}
	}
	return list
}

// pullRound pulls from one candidate after another until this node's map and roster are up to date. It
// returns true if a candidate answered, or if there was none to ask.
func (f *Feed) pullRound(ctx context.Context) (answered bool) {
	sources := f.Sources()
	askOneByOne(ctx, sources, f.Ask, func(err error) bool {
		answered = answered || err == nil
		return !f.lacksData()
	})
	if !answered {
		f.pullFromNormalNodes(ctx)
	}
	return answered || len(sources) == 0
}

// pullFromNormalNodes lets a candidate pull from regular nodes when no other candidate answers. It
// covers two cases:
//   - The candidate's roster is incomplete. The master may have died after sending the roster only to
//     regular nodes. The next election may depend on the roster, because a voter that has missed
//     a certificate renewal must get the roster from a candidate.
//   - This is the only candidate. If its machine was reverted to a snapshot, only regular nodes
//     have the newer map.
func (f *Feed) pullFromNormalNodes(ctx context.Context) {
	isOnlyCandidate := len(f.Sources()) == 0
	isEnough := func() bool {
		return !isOnlyCandidate && f.cfg.Keeper.View().Complete()
	}
	if !f.isCandidate() || isEnough() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fetchRound) // a slow node must not delay the next round
	defer cancel()
	askOneByOne(ctx, f.chooseNormalNodes(), f.askPeer, func(error) bool { return isEnough() })
}

// askOneByOne runs the callback "ask" for one node after another. It stops when the callback "enough"
// accepts a result, or when all calls have returned. If no result arrives within hedgeDelay, askOneByOne
// starts the next call concurrently.
func askOneByOne[T any](ctx context.Context, nodes []cluster.NodeID, ask func(context.Context, cluster.NodeID) T, enough func(T) bool) {
	answers := make(chan T, len(nodes))
	var all task.Fanout
	defer all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	for asked, heard := 0, 0; heard < len(nodes); {
		patience := hedgeDelay
		if asked < len(nodes) {
			node := nodes[asked]
			asked++
			all.Go(func() { answers <- ask(ctx, node) })
		} else {
			patience = maxPullDelay
		}

		select {
		case a := <-answers:
			heard++
			if enough(a) {
				return
			}
		case <-time.After(patience):
		}
	}
}

// Ask pulls maps, the beacon and missing roster documents from one candidate. It returns an error if
// the request fails. The error wraps ErrRemoved if this node has been removed from the cluster.
func (f *Feed) Ask(ctx context.Context, from cluster.NodeID) error {
	var got rpc.MapPull
	if err := f.callNoded(ctx, from, rpc.MethodMapGet, f.pullSince().String(), &got); err != nil {
		f.log.Debug("candidate did not send maps", zap.Stringer("from", from), zap.Error(err))
		return f.noteRefusal(ctx, from, err)
	}
	f.refused.Store(false)
	ctx = audit.WithCaller(ctx, audit.Caller{PeerNode: from})
	f.Take(ctx, from, &got)
	return nil
}

// pullSince returns the version after which to request maps. If this node's map is stale, it returns
// the preceding version, so that the current map is sent again and its signed timestamp can renew the
// lease. Otherwise the node would stay stale until the next beacon, which comes every third of a lease.
func (f *Feed) pullSince() cluster.Version {
	since := f.cfg.Keeper.View().At()
	if !f.cfg.Keeper.Fresh() && since.Version > 0 {
		since.Version--
	}
	return since
}

// Take applies the maps and the beacon that the given node has sent, and then fetches any missing
// roster documents from that node.
//
// Receiving the current map again renews its lease, so Take ignores a stale sender's copy of that map.
// Otherwise two restarted nodes, which both failed to store a revocation, would confirm their outdated
// map to each other.
func (f *Feed) Take(ctx context.Context, from cluster.NodeID, got *rpc.MapPull) {
	maps := got.Maps
	if held := f.cfg.Keeper.View().Map; got.Stale && held != nil {
		maps = slices.DeleteFunc(slices.Clone(maps), func(e candmap.Envelope) bool { return e.Hash() == held.Hash })
	}

	ack, err := f.deliverMaps(ctx, maps, nil)
	f.logRefusal(from, "map", err)
	if got.Beacon != nil {
		news, err := f.deliverBeacon(ctx, *got.Beacon)
		f.logRefusal(from, "beacon", err)
		if news {
			f.gossip.Announce(*got.Beacon)
			f.cfg.Changed()
		}
	}
	f.pullDocs(ctx, from, ack)
}

// pullDocs fetches the roster documents in ack.Missing from another node. It loops, because the
// roster's index document can reveal further missing ones. It gives up if the missing set does not
// change, which means that the node has sent wrong documents.
func (f *Feed) pullDocs(ctx context.Context, from cluster.NodeID, ack candmap.Ack) {
	for missing := ack.Missing; len(missing) > 0; {
		var docs [][]byte
		for _, d := range missing {
			var doc []byte
			if err := f.callNoded(ctx, from, rpc.MethodRosterGet, d.String(), &doc); err != nil {
				f.log.Debug("cannot fetch a roster document", zap.Stringer("from", from), zap.Error(err))
				break
			}
			docs = append(docs, doc)
		}

		left, err := f.cfg.Keeper.DeliverDocs(ctx, docs)
		f.logRefusal(from, "roster", err)
		if err != nil || len(docs) < len(missing) || slices.Equal(left, missing) {
			return
		}
		missing = left
	}
}
