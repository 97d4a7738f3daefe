package leader

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/internal/access"
	"rolekey/rpc"
)

// DisableLines implements engine.Master.
func (w worker) DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error) {
	return w.l.calls.DisableLines(ctx, node, r)
}

// KillLeftovers implements engine.Master.
func (w worker) KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error) {
	return w.l.calls.KillLeftovers(ctx, node, r)
}

// ListKeySources implements engine.Master. It uses the reports that the master has.
func (w worker) ListKeySources() []cluster.Name { return access.ListKeySources(w.l.observeAccess()) }

// Audit implements engine.Master.
func (w worker) Audit(e audit.Event) { w.l.cfg.Audit.Write(e) }
