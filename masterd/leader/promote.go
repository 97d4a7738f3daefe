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

// promotionPause is the minimum interval between two attempts to promote the same node after a
// recovery.
const promotionPause = time.Minute

// promoteAgain queues jobs that promote the nodes which were candidates before a recovery. It promotes
// one node at a time, once the node holds the newest map and as long as the candidate pool has room. By
// then the node has destroyed its old keys, so it gets new ones.
//
// Some nodes may report maps that were unknown to the recovery. The promotion of a node is left to an
// administrator if the node holds such a map, or is missing from the candidates of any such map. The
// same applies if autolock is on, because the node's disk may have been stolen.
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
		if l.hasScopedAccess(st, n) {
			// An administrator who is limited to selected nodes may still be root on this node, so the
			// promotion would be refused.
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

// selectWanted takes the nodes that were candidates before a recovery, and returns those that should be
// promoted again. Normally it keeps them all if the candidate pool has room.
//
// If the roles are copied from Ganeti, it keeps the nodes that are candidates in Ganeti and were not
// demoted in Rolekey. However, Ganeti's roles are ignored until "rolekey ganeti sync" has stored them
// again after the recovery. The promotions cannot wait for that sync: the sync needs the SSH key of
// Ganeti's master, and that node lost the key together with its candidate role.
func selectWanted(st *state.State, former []*state.Node) []*state.Node {
	return slices.DeleteFunc(former, func(n *state.Node) bool {
		if st.Ganeti != nil {
			return n.Ganeti.Held || (!st.Ganeti.Recovered && n.Ganeti.Role != cluster.GanetiCandidate)
		}
		return len(st.Candidates()) >= st.Params.CandidatePoolSize
	})
}
