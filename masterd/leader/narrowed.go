package leader

import (
	"context"

	"go.uber.org/zap"

	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// revokeNarrowed revokes the certificates that assert more than their grants allow, as far as the nodes
// have confirmed that their services use newer ones. It runs in every round of polling, because the
// confirmation may also be the answer to a reader's request.
func (l *Leader) revokeNarrowed(ctx context.Context, in access.Input) {
	if len(in.State.Grants.ListNarrowed()) == 0 {
		return
	}
	revoke, ok := access.PlanNarrowedRevocation(in)
	if !ok {
		return
	}

	_, _, err := l.Change(ctx, state.KindNarrowedRevoke, revoke, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("replaced certificates of services are not revoked yet", zap.Error(err))
	}
}
