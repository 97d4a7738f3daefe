package peers

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// Bounds of an introduction.
const (
	introduceLimit  = 3 * time.Second
	introducePause  = 2 * time.Second // between two introductions to one node
	introduceRounds = 16              // deliveries per introduction
	introduceBytes  = 2 << 20         // of roster documents in one delivery
	introduceQueue  = 16
)

// introducer delivers the map to nodes that refuse this candidate because they do not
// recognise it. Usually the master delivers maps. But a voter that was away while
// certificates were renewed recognises nobody when it is back, and if its vote is
// needed to elect a master, there is none.
//
// This needs no authorization: anybody may deliver a map, because maps prove
// themselves, and the receiver is recognised by its pinned key. The introducer
// delivers to one node at a time.
type introducer struct {
	client *rpc.Client
	keeper *candmap.Keeper
	evicts func(cluster.NodeID) bool
	log    *zap.Logger
	queue  chan cluster.NodeID
}

func newIntroducer(c *rpc.Client, k *candmap.Keeper, evicts func(cluster.NodeID) bool, log *zap.Logger) *introducer {
	return &introducer{client: c, keeper: k, evicts: evicts, log: log, queue: make(chan cluster.NodeID, introduceQueue)}
}

// refused queues a node if the error of a call to its masterd says that it does not
// recognise this one. It never blocks.
func (i *introducer) refused(node cluster.NodeID, err error) {
	switch cluster.CodeOf(err) {
	case cluster.CodeNoCertificate, cluster.CodeNotInMap, cluster.CodeNotMaster:
	default:
		return
	}
	select {
	case i.queue <- node:
	default: // the next call will be refused, too
	}
}

// run introduces this candidate until ctx ends.
func (i *introducer) run(ctx context.Context) error {
	last := map[cluster.NodeID]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case node := <-i.queue:
			if time.Since(last[node]) < introducePause || i.evicts(node) {
				continue
			}
			if err := i.introduce(ctx, node); err != nil && ctx.Err() == nil {
				i.log.Info("a node that refuses this one does not take its map", zap.Stringer("node", node), zap.Error(err))
			}
			last[node] = time.Now()
		}
	}
}

// introduce delivers what a node lacks of this candidate's map and roster. A node with the same map
// may still lack the roster, which names the certificate authorities. A node with a newer map refuses
// rightly.
func (i *introducer) introduce(ctx context.Context, node cluster.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, introduceLimit)
	defer cancel()

	to := rpc.Target{Node: node, Daemon: rpc.Noded}
	var held rpc.HealthReply
	if err := i.client.Call(ctx, to, rpc.MethodHealth, "", nil, &held); err != nil {
		return err
	}

	view := i.keeper.View()
	at := held.Version
	if !held.OK || !view.Complete() || at.Newer(view.At()) {
		return nil
	}

	var docs [][]byte // an empty delivery only asks which documents the node lacks
	if view.At().Newer(at) {
		docs = view.Roster.DocList()
	}

	for range introduceRounds {
		var ack rpc.MapAck
		if err := i.client.Call(ctx, to, rpc.MethodMapPut, "", rpc.MapDelivery{Maps: i.keeper.Since(at), Docs: upTo(docs, introduceBytes)}, &ack); err != nil {
			return err
		}

		at = ack.Version
		if !view.At().Newer(at) && len(ack.Missing) == 0 {
			if len(docs) > 0 {
				i.log.Info("a node that did not recognise this one holds its map now", zap.Stringer("node", node), zap.Stringer("version", at))
			}
			return nil
		}
		docs = view.Roster.Select(ack.Missing)
	}

	return errors.New("it still lacks a part after many deliveries")
}

// upTo returns the first documents that fit into limit bytes, but at least one.
func upTo(docs [][]byte, limit int) [][]byte {
	size := 0
	n := slices.IndexFunc(docs, func(d []byte) bool {
		size += len(d)
		return size > limit
	})
	if n < 0 {
		return docs
	}
	return docs[:max(n, 1)]
}
