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

// Limits for an introduction, in which this candidate sends its map to a node that does not recognise
// it.
const (
	introduceTimeout = 3 * time.Second
	introducePause   = 2 * time.Second // minimum interval between two introductions to the same node
	introduceRounds  = 16              // maximum number of deliveries in one introduction
	introduceBytes   = 2 << 20         // maximum size of the roster documents in one delivery
	introduceQueue   = 16
)

// introducer sends this candidate's map to nodes that do not recognise this candidate and therefore
// refuse its calls. Normally the master delivers maps. But a voter that was down while certificates
// were renewed recognises nobody when it comes back. If an election needs that voter, there is no
// master to send it the map.
//
// No authorization is needed: anybody may deliver a map, because maps are signed, and the receiver is
// authenticated by its pinned key. The introducer delivers to one node at a time.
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

// refused examines err, the result of a call to a node's masterd. If err shows that the node does not
// recognise this candidate, the node is queued to be sent this candidate's map. The method never
// blocks.
func (i *introducer) refused(node cluster.NodeID, err error) {
	switch cluster.CodeOf(err) {
	case cluster.CodeNoCertificate, cluster.CodeNotInMap, cluster.CodeNotMaster:
	default:
		return
	}
	select {
	case i.queue <- node:
	default: // the queue is full; the next refused call will try to queue the node again
	}
}

// run sends this candidate's map to each queued node, until ctx is done.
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

// introduce sends a node the parts of this candidate's map and roster that the node lacks. A node with
// the same map may still lack the roster, which lists the CAs. Nothing is sent to a node with a newer
// map, since its refusal of this candidate is justified.
func (i *introducer) introduce(ctx context.Context, node cluster.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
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

	// If the node has the same map, start with an empty delivery, whose reply lists the roster
	// documents that the node lacks.
	var docs [][]byte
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
