package leader

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// rosterChange makes the newest roster from the one before.
type rosterChange struct {
	to   cluster.Digest
	what rpc.MapDelivery
}

// noteRosterChange notes how the newest roster differs from the one before, unless it does not.
func (p *pusher) noteRosterChange(to cluster.Digest, change []byte) {
	if change != nil {
		p.latest.Store(&rosterChange{to, rpc.MapDelivery{Docs: [][]byte{change}}.Shared()})
	}
}

// deliverMissingDocs delivers the roster documents that a node says it lacks. A delivery has only the
// documents that are new with its map, so a node that missed a map lacks some. Without them
// it does not know new keys, and refuses nodes that have just renewed theirs.
func (p *pusher) deliverMissingDocs(parent context.Context, node cluster.NodeID, ack rpc.MapAck) (rpc.MapAck, error) {
	if len(ack.Missing) == 0 || p.docs == nil {
		return ack, nil
	}

	select {
	case p.rosterSlots <- struct{}{}:
	case <-parent.Done():
		return ack, context.Cause(parent)
	}
	defer func() { <-p.rosterSlots }()

	ctx, cancel := slack.WithTimeout(parent, pushTimeout)
	defer cancel()

	if c := p.latest.Load(); c != nil && slices.Equal(ack.Missing, []cluster.Digest{c.to}) {
		// Most nodes have the roster before. To any other one this changes nothing.
		more, err := p.call.PutMap(ctx, node, c.what)
		if err != nil {
			return ack, err
		}
		ack = more
	}

	var before []cluster.Digest
	for len(ack.Missing) > 0 && !slices.Equal(ack.Missing, before) {
		before = ack.Missing
		docs := limitDocs(p.docs(ack.Missing))
		if len(docs) == 0 {
			break // they belong to an older roster, and a newer map is on its way
		}

		more, err := p.call.PutMap(ctx, node, rpc.MapDelivery{Docs: docs})
		if err != nil {
			return ack, err
		}
		ack = more
	}

	return ack, nil
}

// limitDocs returns as many documents as go into one delivery, and at least one.
func limitDocs(docs [][]byte) [][]byte {
	const most = 4 << 20
	size := 0
	for i, doc := range docs {
		size += len(doc)
		if size > most && i > 0 {
			return docs[:i]
		}
	}
	return docs
}
