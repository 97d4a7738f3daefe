package news

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// Pauses between pulls while this node lacks something.
const (
	pullFirst = 200 * time.Millisecond
	pullMost  = 15 * time.Second
	pullIdle  = time.Minute

	// pullAway is the longest pause while no candidate answers, so that a candidate that
	// returns is found within a second. With more than 150 nodes the pause is longer, by
	// pullShare for each, to spread the load.
	pullAway  = 600 * time.Millisecond
	pullShare = 4 * time.Millisecond

	// pullPatience is how long a node waits for one candidate before it also asks the next
	// one, because a machine without power never answers.
	pullPatience = 250 * time.Millisecond
)

// pullMissing fetches from the candidates what this node lacks: beacons while its map is stale,
// maps that a beacon proves to exist, and documents of the roster. A node that starts is stale,
// so it pulls at once.
func (f *Feed) pullMissing(ctx context.Context) error {
	wait := pullFirst
	for {
		news := f.cfg.Changes.Wait()
		f.warnRemoved()
		if !f.lacksData() {
			wait = pullFirst
			if err := wake.Pause(ctx, f.chooseIdleTime(ctx), news); err != nil {
				return err
			}
			continue
		}
		if answered := f.pullRound(ctx); f.lacksData() {
			if err := wake.Pause(ctx, task.Jitter(wait), f.away.news); err != nil {
				return err
			}
			wait = task.Backoff{First: pullFirst, Max: f.pullLimit(answered)}.Next(wait)
		}
	}
}

// chooseIdleTime returns how long a node can wait that lacks nothing. If too few others answered after
// it was away, it asks again.
func (f *Feed) chooseIdleTime(ctx context.Context) time.Duration {
	f.settleDoubt(ctx, nil)
	if f.cfg.Keeper.Doubt() != candmap.Sure {
		return pullMost
	}
	return pullIdle
}

// pullLimit returns the longest pause. It is long if candidates answer, because they
// announce new maps by themselves.
func (f *Feed) pullLimit(answered bool) time.Duration {
	if r := f.cfg.Keeper.View().Roster; !answered && r != nil {
		return min(pullMost, max(pullAway, time.Duration(len(r.Nodes()))*pullShare))
	}
	return pullMost
}

// lacksData reports whether this node lacks something.
func (f *Feed) lacksData() bool {
	_, behind := f.cfg.Keeper.Behind()
	v := f.cfg.Keeper.View()
	return v.Map != nil && (behind || !f.cfg.Keeper.Fresh() || !v.Complete())
}

// Sources returns the other candidates: the master first, the others in random order.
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

// pullRound asks one candidate after another until this node lacks nothing. It reports
// whether a candidate answered, or whether there was none to ask.
func (f *Feed) pullRound(ctx context.Context) (answered bool) {
	sources := f.Sources()
	askInTurn(ctx, sources, f.Ask, func(err error) bool {
		answered = answered || err == nil
		return !f.lacksData()
	})
	if !answered {
		f.pullFromNormalNodes(ctx)
	}
	return answered || len(sources) == 0
}

// pullFromNormalNodes completes a candidate's roster when no other candidate answers. The master may
// have died after delivering the roster only to normal nodes. The next election may depend on it, because a
// voter that has missed a renewal must get the roster from a candidate. It also fetches a newer map,
// which only normal nodes have if the only candidate was reverted to a snapshot.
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
	askInTurn(ctx, f.chooseNormalNodes(), f.askPeer, func(error) bool { return isEnough() })
}

// askInTurn asks one node after another until enough returns true for an answer, or all
// have answered. It does not wait long for one before it also asks the next.
func askInTurn[T any](ctx context.Context, nodes []cluster.NodeID, ask func(context.Context, cluster.NodeID) T, enough func(T) bool) {
	answers := make(chan T, len(nodes))
	var all task.Fanout
	defer all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	for asked, heard := 0, 0; heard < len(nodes); {
		patience := pullPatience
		if asked < len(nodes) {
			node := nodes[asked]
			asked++
			all.Go(func() { answers <- ask(ctx, node) })
		} else {
			patience = pullMost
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

// Ask pulls from one candidate. It returns an error if the candidate did not answer, and
// ErrRemoved if the cluster no longer lists this node.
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

// pullSince returns the version after which to ask for maps. A stale node also asks for
// the map that it already holds, because that map proves a recent time. Otherwise the
// node would stay stale until the next beacon, which comes every third of a lease.
func (f *Feed) pullSince() cluster.Version {
	since := f.cfg.Keeper.View().At()
	if !f.cfg.Keeper.Fresh() && since.Version > 0 {
		since.Version--
	}
	return since
}

// Take processes the answer of a candidate.
func (f *Feed) Take(ctx context.Context, from cluster.NodeID, got *rpc.MapPull) {
	ack, err := f.deliverMaps(ctx, got.Maps, nil)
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

// pullDocs fetches roster documents. The index lists the others, so the set of missing
// documents is computed again after each delivery. If it stays the same, the node has sent wrong
// documents, and this round ends.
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
