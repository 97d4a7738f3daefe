package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// promotionPause is the pause between two attempts to promote a node.
const promotionPause = time.Minute

// promoteAgain queues jobs that promote nodes which were candidates before a recovery: one
// at a time, when the node holds the newest map, and while the pool has room. The node has
// destroyed its old keys by then, and gets new ones. If a node holds a map that the recovery
// did not know, or the cluster locks its data, an administrator must decide: the disk of the
// node may be stolen.
func (l *Leader) promoteAgain(ctx context.Context) {
	st := l.cfg.Raft.State()
	knew := l.listOverruled(st)
	nodes := st.Again()
	nodes = selectWanted(st, nodes)
	if len(nodes) == 0 || st.Lock.On {
		return
	}
	for range st.ActiveJobs() {
		return
	}

	for _, n := range nodes {
		c := l.push.contacts.getContact(n.UUID)
		if knew.blocksPromotion(n.UUID) || c.Ack.Version != l.getPublishedMap().At() || !c.enforcesMap() ||
			c.Failures > 0 || l.now().Sub(l.promotionQueued[n.UUID]) < promotionPause {
			continue
		}

		l.promotionQueued[n.UUID] = l.now()
		if l.hasScopedAccess(st, n) { // the job would be refused
			continue
		}

		name := string(n.Name)
		promotion := ops.NodeModifyRequest{NodeRequest: ops.NodeRequest{Node: name}, NodeModify: wire.NodeModify{MasterCandidate: new(true)}}
		err := queueJob(ctx, l, "recovery", ops.NodeSetParams, promotion)
		if err != nil && ctx.Err() == nil {
			l.cfg.Log.Info("a candidate of before the recovery is not promoted yet", zap.String("node", name), zap.Error(err))
		}
		return
	}
}

// selectWanted returns the former candidates for which there is room: in the pool, or among the
// candidates of an adopted Ganeti. Until its roles are stored again, all count: sync needs the
// SSH key of Ganeti's master, which has lost it with its role.
func selectWanted(st *state.State, former []*state.Node) []*state.Node {
	return slices.DeleteFunc(former, func(n *state.Node) bool {
		if st.Ganeti != nil {
			return n.Ganeti.Held || (!st.Ganeti.Recovered && n.Ganeti.Role != cluster.GanetiCandidate)
		}
		return len(st.Candidates()) >= st.Params.CandidatePoolSize
	})
}
