package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/jobs"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	isolationPause = 15 * time.Second // minimum interval between two attempts for the same node
	maxIsolating   = 16               // maximum number of nodes contacted concurrently
)

// ensureIsolation completes the pending steps of node isolation. Isolation bars a node from a master
// candidate's powers. It is required before the node admits administrators whose access is limited to
// selected nodes. A step stays pending if its job could not get the node's confirmation. Offline nodes
// that answer are included, so that setting a node online does not in itself give anybody access.
func (l *Leader) ensureIsolation(ctx context.Context) {
	st := l.cfg.Raft.State()
	for range st.ActiveJobs() {
		return
	}

	var due []*state.Node
	for _, n := range st.Nodes {
		if n.Isolation.IsPending() && l.now().Sub(l.isolationAsked[n.UUID]).Abs() >= isolationPause && l.followsHead(st, n) {
			l.isolationAsked[n.UUID] = l.now()
			due = append(due, n)
		}
	}

	if len(due) > 0 {
		l.push.startBackground(func() {
			task.ForEach(due, maxIsolating, func(_ int, n *state.Node) { l.completeIsolationStep(ctx, n) })
		})
	}
}

// followsHead reports whether n is ready for the next step of isolation, the procedure that bars a node
// from a master candidate's powers. The node must be reachable and have acknowledged the newest map of
// st. If the isolation is being lifted, n must also fully enforce that map.
func (l *Leader) followsHead(st *state.State, n *state.Node) bool {
	c := l.push.contacts.getContact(n.UUID)
	return n.Joined && c.Failures == 0 && c.Ack.Version == st.Head().Version && (n.Isolation != state.IsolationEnding || c.enforcesMap())
}

func (l *Leader) completeIsolationStep(ctx context.Context, n *state.Node) {
	var err error
	if n.Isolation == state.IsolationConfirmed {
		err = l.destroyState(ctx, n.UUID, n.Name)
	}
	if err == nil {
		meta := state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}
		_, err = l.commitCommand(ctx, state.KindNodeIsolation, state.NodeIsolation{Node: n.UUID, Serial: n.Serial}, meta)
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the isolation of a node is still pending", zap.String("node", string(n.Name)), zap.Error(err))
	}
}

func (l *Leader) destroyState(ctx context.Context, id cluster.NodeID, name cluster.Name) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	reply, err := l.cfg.Nodes.KeyDestroy(ctx, id)
	return jobs.KeyRemains(name, reply, err)
}
