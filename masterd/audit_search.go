package masterd

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// SearchAudit implements rapi.Backend.
func (d *Daemon) SearchAudit(ctx context.Context, s *state.State, nodes []*state.Node, q auditsearch.Query) (wire.AuditEvents, error) {
	m, err := d.running()
	if err != nil {
		return wire.AuditEvents{}, err
	}
	return d.searcher.SearchEvents(ctx, calls{m}, s, nodes, q)
}

// ListAuditAccess implements rapi.Backend.
func (d *Daemon) ListAuditAccess(ctx context.Context, s *state.State, nodes []*state.Node, day time.Time) (wire.AuditAccess, error) {
	m, err := d.running()
	if err != nil {
		return wire.AuditAccess{}, err
	}
	return d.searcher.ListAccess(ctx, calls{m}, s, nodes, day)
}

// CheckNode implements logsearch.Nodes.
func (c calls) CheckNode(ctx context.Context, node cluster.NodeID) error {
	return c.checkRelease(ctx, rpc.Target{Node: node, Daemon: rpc.Noded})
}

// searchReplyBuffer is how much of a node's reply the master holds while it reads another node's reply.
const searchReplyBuffer = 64 << 10

// CallApart implements logsearch.Nodes. The call does not use the connection that carries the maps. There,
// a large reply would delay the acknowledgements, and a call that hangs would get the connection closed.
func (c calls) CallApart(ctx context.Context, node cluster.NodeID, m rpc.Method, request any, read rpc.ReplyReader) error {
	c.node.Calm(ctx)

	cfg := c.configureClient()
	cfg.ReplyBuffer = searchReplyBuffer
	client, err := rpc.NewClient(cfg)
	if err != nil {
		return err
	}
	defer client.Close()

	return client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, m, "", request, read)
}
