package leader

import (
	"context"
	"sync/atomic"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// joinDeliveries is the state for delivering maps whose only change is a new node. Such maps revoke
// nothing, so they can wait and are delivered one at a time. If several are waiting, only the newest is
// sent. Other maps never wait in this queue.
type joinDeliveries struct {
	waiting   atomic.Int32
	delivered cluster.Version // version of the last map sent; guarded by Leader.delivering
}

// maxCatchUps limits how many times deliverJoin postpones its delivery to collect the signatures
// for maps that were committed in the meantime.
const maxCatchUps = 10

// addsNewNode reports whether the command body adds a node for the first time. It returns false for a
// node that is added again, since that revokes the node's previous keys.
func addsNewNode(body any) bool {
	a, ok := body.(state.NodeAdmit)
	return ok && a.Incarnation == 1
}

// deliverJoin sends all nodes a map whose only change is a new node. v is the version of that map;
// if there is a newer map, the newer one is sent instead. If another call has already sent version v or
// later, deliverJoin returns the zero Outcome. The argument before is the roster that the nodes
// held prior to the change.
func (l *Leader) deliverJoin(ctx context.Context, v cluster.Version, before *candmap.Roster) Outcome {
	a := &l.joinDeliveries
	// This wait needs no cancellation, because the delivery that holds the lock has a timeout.
	l.delivering <- struct{}{}
	defer func() { <-l.delivering }()

	if !v.Newer(a.delivered) {
		return Outcome{}
	}

	// More maps may have been committed in the meantime. Sign them and send only the newest, because
	// the replicated state has the roster (the list of nodes) only for the newest map.
	for try := 0; try < maxCatchUps && l.hasUnpublished(); try++ {
		if _, err := l.signMaps(ctx, l.cfg.Raft.State().Head().Version); err != nil {
			break
		}
	}

	d := l.buildDelivery(before)
	a.delivered = d.at
	return l.push.deliverToAll(ctx, d, nil)
}
