package leader

import (
	"context"

	"go.uber.org/zap"

	"rolekey/masterd/internal/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// revokeNarrowed revokes the certificates that assert more than their grants allow, as far as the nodes
// have confirmed that their services use newer ones. After a failure, the next poll tries again.
func (l *Leader) revokeNarrowed(ctx context.Context) {
	if len(l.cfg.Raft.State().Grants.ListNarrowed()) == 0 {
		return
	}
	revoke, ok := access.PlanNarrowedRevocation(l.observeAccess())
	if !ok {
		return
	}

	_, _, err := l.Change(ctx, state.KindNarrowedRevoke, revoke, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("replaced certificates of services are not revoked yet", zap.Error(err))
	}
}
