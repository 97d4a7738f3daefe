package leader

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// rosterChange holds the hash of the newest roster, and a message with the diff between the previous
// roster and the newest.
type rosterChange struct {
	to   cluster.Digest
	what rpc.MapDelivery
}

// noteRosterChange stores a roster diff (change) and the hash of the resulting roster (to) for
// deliverMissingDocs. It does nothing if change is nil.
func (p *pusher) noteRosterChange(to cluster.Digest, change []byte) {
	if change != nil {
		p.latest.Store(&rosterChange{to, rpc.MapDelivery{Docs: [][]byte{change}}.Shared()})
	}
}

// deliverMissingDocs sends a node the roster documents listed in ack.Missing, and returns the node's
// latest acknowledgement. Each map is sent with only the roster documents that have changed, so a node
// that has skipped a map lacks some documents. Such a node does not know the other nodes' new keys, and
// refuses nodes that have just renewed their keys.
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
		// Try the diff first, since most nodes have the previous roster. It has no effect on a node
		// with any other roster.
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
			break // the missing documents belong to an older roster, and a newer map is on its way
		}

		more, err := p.call.PutMap(ctx, node, rpc.MapDelivery{Docs: docs})
		if err != nil {
			return ack, err
		}
		ack = more
	}

	return ack, nil
}

// limitDocs returns the longest prefix of docs that fits into one delivery. The first document is
// included even if it is too large.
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
