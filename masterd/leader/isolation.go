package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	isolationPause = 15 * time.Second // between two calls to a node
	maxIsolating   = 16               // nodes that are asked at the same time
)

// ensureIsolation gets the answers that the isolation of nodes waits for, if their jobs could not.
// It also asks offline nodes that answer, so setting a node online gives nobody access.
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
			task.ForEach(due, maxIsolating, func(_ int, n *state.Node) { l.settleIsolation(ctx, n) })
		})
	}
}

// followsHead reports whether a node has acknowledged the newest map of a state, and can be given
// its next step: the end of an isolation needs all of the map to be enforced.
func (l *Leader) followsHead(st *state.State, n *state.Node) bool {
	c := l.push.contacts.getContact(n.UUID)
	return n.Joined && c.Failures == 0 && c.Ack.Version == st.Head().Version && (n.Isolation != state.IsolationEnding || c.enforcesMap())
}

func (l *Leader) settleIsolation(ctx context.Context, n *state.Node) {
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
	ctx, cancel := context.WithTimeout(ctx, ensureLimit)
	defer cancel()
	reply, err := l.cfg.Nodes.KeyDestroy(ctx, id)
	return nodekeys.Remains(name, reply, err)
}
