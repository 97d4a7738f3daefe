package mapsync

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
)

const (
	// keyWait is how long a node waits for the master to supply a missing gossip key before it
	// starts polling for maps.
	keyWait = 5 * time.Second

	// keylessPause is the interval at which a node polls for maps while it lacks a gossip key. A large
	// cluster uses a longer one.
	keylessPause = 3 * time.Second
)

// noteUnknownKey handles a gossip message that this node cannot decrypt. The gossip key may have been
// replaced, and this node may have missed all maps that list the new key. So noteUnknownKey triggers a
// pull of maps. It ignores senders whose address is not in the roster, such as removed nodes that still
// use the old key.
func (f *Feed) noteUnknownKey(from netip.Addr) {
	isSender := func(n candmap.RosterNode) bool { return slices.Contains(n.Addresses, from) }
	if r := f.cfg.Keeper.View().Roster; r != nil && slices.ContainsFunc(r.Nodes(), isSender) {
		task.Poke(f.otherKey)
	}
}

// pullWithoutGossip polls other nodes for new maps whenever this node lacks a gossip key, and so cannot
// receive announcements. It runs until ctx is done.
func (f *Feed) pullWithoutGossip(ctx context.Context) error {
	var last cluster.NodeID
	for f.awaitKeyFault(ctx) {
		for again := true; again && !f.Removed(); again = f.lacksGossipKey() {
			last = f.pullFromNext(ctx, last)
			f.log.Debug("pulled for lack of a gossip key", zap.Stringer("from", last))

			if err := task.Pause(ctx, task.Jitter(max(keylessPause, f.computeFetchPause(0))), nil); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// awaitKeyFault waits until the master has failed to supply a missing gossip key in time, or another
// node gossips with a key that this node lacks. It returns false if ctx is done.
func (f *Feed) awaitKeyFault(ctx context.Context) bool {
	for {
		news := f.cfg.Changes.Wait()
		if f.lacksGossipKey() {
			if task.Pause(ctx, keyWait+f.computeRekeySpread(), nil) != nil || f.lacksGossipKey() {
				return ctx.Err() == nil
			}
			select {
			case <-f.otherKey:
				// The missing key has arrived, so discard the signal from a message that was sent while
				// the keys were changing.
			default:
			}
		}

		select {
		case <-news:
		case <-f.otherKey:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// pullFromNext pulls maps from the first node that answers, and returns that node's ID, or zero if none
// does. It tries the candidates in map order, starting after the previous source (the argument "last"),
// and then a few other nodes. It skips the previous source, because that node might be withholding
// maps.
func (f *Feed) pullFromNext(ctx context.Context, last cluster.NodeID) (answered cluster.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, fetchRound)
	defer cancel()

	var nodes []cluster.NodeID
	for _, c := range f.cfg.Keeper.View().Map.Candidates {
		nodes = append(nodes, c.UUID)
	}
	start := slices.Index(nodes, last)
	if start < 0 {
		start = rand.N(len(nodes))
	}
	nodes = slices.Concat(nodes[start:], nodes[:start], f.chooseNormalNodes())
	nodes = slices.DeleteFunc(nodes, func(id cluster.NodeID) bool { return id == last || id == f.cfg.Self })

	ask := func(ctx context.Context, id cluster.NodeID) cluster.NodeID {
		if f.askPeer(ctx, id) != nil {
			return cluster.NodeID{}
		}
		return id
	}
	askOneByOne(ctx, nodes, ask, func(id cluster.NodeID) bool {
		answered = id
		return !id.IsZero()
	})
	return answered
}
