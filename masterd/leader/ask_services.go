package leader

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// AwaitGrants implements engine.Master; see pusher.fetchServices.
func (w worker) AwaitGrants(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return w.l.push.fetchServices(ctx, node, r)
}

// ReportServices asks node for the present state of its services, and records the report so that the
// cluster's status agrees with it. If the node is merely slow, the error wraps verify.ErrSlow.
func (l *Leader) ReportServices(ctx context.Context, node cluster.NodeID) (rpc.GrantsReport, error) {
	report, err := l.push.fetchServices(ctx, node, rpc.GrantsSettleRequest{Check: l.cfg.Raft.State().GrantsOf(node).HasCheck()})
	if err == nil {
		l.NoteServices(node, &report)
	}
	return report, err
}

// fetchServices asks node for a report on its services. If the report takes longer than slowAnswer, it
// also asks for the node's time, which needs no disk access. If only the report times out, the error
// wraps verify.ErrSlow.
func (p *pusher) fetchServices(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var isRunning atomic.Bool
	probe := func() {
		_, err := p.call.Clock(ctx, node)
		isRunning.Store(err == nil)
	}
	defer time.AfterFunc(slowAnswer, func() { p.startBackground(probe) }).Stop()

	report, err := p.call.AwaitGrants(ctx, node, r)
	if errors.Is(err, context.DeadlineExceeded) && isRunning.Load() {
		err = fmt.Errorf("%w (%w)", verify.ErrSlow, err)
	}
	return report, err
}

// findInstance returns the ID of the noded process that last answered on node. isConnected is false if
// the last delivery to the node has failed, or if the connection to it has ended.
func (l *Leader) findInstance(node cluster.NodeID) (instance cluster.UUID, isConnected bool) {
	c := l.Contact(node)
	return c.Ack.Instance.ID, c.Failures == 0 && !l.cfg.Nodes.HasLostConnection(node, 0)
}
