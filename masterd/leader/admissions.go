package leader

import (
	"context"
	"sync/atomic"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// admissions delivers the maps that only add a node one after another. They revoke nothing, so they can wait,
// and of those that wait only the newest is sent. Other maps never wait.
type admissions struct {
	waiting   atomic.Int32
	delivered cluster.Version // under Leader.delivering
}

// maxCatchUps limits how often a delivery waits for the signatures of yet newer maps.
const maxCatchUps = 10

// addsNewNode is false for a node that is added again, which loses its former keys.
func addsNewNode(body any) bool {
	a, ok := body.(state.NodeAdmit)
	return ok && a.Incarnation == 1
}

// deliverAdmission returns when the nodes have got a version or a newer one. They hold the roster before.
func (l *Leader) deliverAdmission(ctx context.Context, v cluster.Version, before *candmap.Roster) Outcome {
	a := &l.admissions
	l.delivering <- struct{}{} // deliveries have a time limit
	defer func() { <-l.delivering }()
	if !v.Newer(a.delivered) {
		return Outcome{}
	}
	for try := 0; try < maxCatchUps && l.hasUnpublished(); try++ { // the state has only the documents of the newest map
		if _, err := l.signMaps(ctx, l.cfg.Raft.State().Head().Version); err != nil {
			break
		}
	}
	d := l.buildDelivery(before)
	a.delivered = d.at
	return l.push.deliverToAll(ctx, d, nil)
}
