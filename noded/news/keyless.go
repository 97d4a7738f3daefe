package news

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
	"rolekey/internal/wake"
)

const (
	keyPatience  = 5 * time.Second // for the master to supply a gossip key
	keylessPause = 3 * time.Second // between pulls without it, unless the cluster is large
)

// noteUnknownKey causes a pull, because this node may have missed all maps that list a new key.
// Removed nodes, which keep the old key, cause none.
func (f *Feed) noteUnknownKey(from netip.Addr) {
	isSender := func(n candmap.RosterNode) bool { return slices.Contains(n.Addresses, from) }
	if r := f.cfg.Keeper.View().Roster; r != nil && slices.ContainsFunc(r.Nodes(), isSender) {
		wake.Poke(f.otherKey)
	}
}

// pullWithoutGossip keeps a node current that hears no announcements because it lacks the gossip key.
func (f *Feed) pullWithoutGossip(ctx context.Context) error {
	var last cluster.NodeID
	for f.awaitKeyFault(ctx) {
		for again := true; again && !f.Removed(); again = f.lacksGossipKey() {
			last = f.pullFromNext(ctx, last)
			f.log.Debug("pulled for lack of a gossip key", zap.Stringer("from", last))

			if err := task.Pause(ctx, task.Jitter(max(keylessPause, f.computeFetchPause(0)))); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// awaitKeyFault waits until the master has failed to supply a key, or a node uses an unknown one. It
// returns false when ctx ends.
func (f *Feed) awaitKeyFault(ctx context.Context) bool {
	for {
		news := f.cfg.Changes.Wait()
		if f.lacksGossipKey() {
			if task.Pause(ctx, keyPatience+f.computeRekeySpread()) != nil || f.lacksGossipKey() {
				return ctx.Err() == nil
			}
			select {
			case <-f.otherKey: // the message was on its way while the keys changed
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

// pullFromNext asks the candidates that follow last in the map, and then a few other nodes, until one
// answers. It returns that node, or zero. It omits last, which may withhold maps.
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
	askInTurn(ctx, nodes, ask, func(id cluster.NodeID) bool {
		answered = id
		return !id.IsZero()
	})
	return answered
}
