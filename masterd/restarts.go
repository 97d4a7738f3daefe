package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/rpc"
)

// serveRestartTurn tells a node whether it may restart a unit.
func (m *candidate) serveRestartTurn(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.RestartTurnRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	l, err := m.d.findLeader()
	if err != nil {
		return nil, err
	}
	reply, err := l.GiveRestartTurn(ctx, q.Grant.Node, req)
	if cluster.CodeOf(err) == cluster.CodeForbidden {
		m.auditGrants(q, rpc.MethodRestartTurn, nil, err)
	}
	return reply, err
}

var _ rapi.UnitsReporter = (*Daemon)(nil)

// ReportUnits implements rapi.UnitsReporter.
func (d *Daemon) ReportUnits(ctx context.Context, node cluster.NodeID, units string) (rpc.GrantsReport, error) {
	m, err := d.running()
	if err != nil {
		return rpc.GrantsReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return calls{m}.GrantsSettle(ctx, node, rpc.GrantsSettleRequest{Units: units})
}
