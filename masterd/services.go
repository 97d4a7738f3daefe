package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/masterd/history"
	"rolekey/masterd/keyserver"
	"rolekey/rpc"
)

// serveGrants handles a node's request for its grants, the credentials that its services are to
// receive.
func (m *candidate) serveGrants(_ context.Context, q *rpc.Request) (any, error) {
	var req rpc.GrantsRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	call, err := callOf(q)
	if err != nil {
		return nil, err
	}
	reply, err := m.keys.Grants(call, req)
	m.auditGrants(q, rpc.MethodGrants, nil, err)
	return reply, err
}

// serveGrantCerts issues certificates for the services of a node.
func (m *candidate) serveGrantCerts(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.GrantCertsRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	call, err := callOf(q)
	if err != nil {
		return nil, err
	}
	reply, issued, err := m.keys.GrantCerts(ctx, call, req)
	m.auditGrants(q, rpc.MethodGrantCerts, issued, err)
	return reply, err
}

// auditGrants writes to the audit log that the request q was refused, if err says so, and which service
// certificates were issued.
func (m *candidate) auditGrants(q *rpc.Request, method rpc.Method, issued keyserver.Issued, err error) {
	node := m.node.State().NameOf(q.Grant.Node)
	if c := cluster.CodeOf(err); err != nil && c != cluster.CodeNotMaster && c != cluster.CodeNoQuorum {
		m.d.audit.Write(audit.Event{Act: audit.GrantsRefused, Caller: q.Caller(), Op: method.Name, Target: string(node)}.Of(err))
	}

	for _, e := range history.DescribeCertificates(node, issued) {
		e.Caller = q.Caller()
		m.d.audit.Write(e)
	}
}

// GrantsReport implements rapi.Backend. The node reports its current state, without waiting for
// pending changes.
func (d *Daemon) GrantsReport(ctx context.Context, node cluster.NodeID) (rpc.GrantsReport, error) {
	m, err := d.running()
	if err != nil {
		return rpc.GrantsReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if l, err := d.findLeader(); err == nil {
		return l.ReportServices(ctx, node)
	}
	return calls{m}.AwaitGrants(ctx, node, rpc.GrantsSettleRequest{Check: m.node.State().GrantsOf(node).HasCheck()})
}

// RefreshRotations implements rapi.Backend.
func (d *Daemon) RefreshRotations(ctx context.Context) ([]grants.Rotation, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	return l.RefreshRotations(ctx), nil
}

// serveRestartPermit handles a node's request for permission to restart a systemd unit.
func (m *candidate) serveRestartPermit(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.RestartTurnRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	l, err := m.d.findLeader()
	if err != nil {
		return nil, err
	}

	reply, err := l.GiveRestartPermit(ctx, q.Grant.Node, req)
	if cluster.CodeOf(err) == cluster.CodeForbidden {
		m.auditGrants(q, rpc.MethodRestartTurn, nil, err)
	}
	return reply, err
}

// ReportUnits implements rapi.Backend.
func (d *Daemon) ReportUnits(ctx context.Context, node cluster.NodeID, units string) (rpc.GrantsReport, error) {
	m, err := d.running()
	if err != nil {
		return rpc.GrantsReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return calls{m}.AwaitGrants(ctx, node, rpc.GrantsSettleRequest{Units: units})
}
