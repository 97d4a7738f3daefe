package leader

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/rpc"
)

// Hooks implements engine.Master.
func (w worker) Hooks(ctx context.Context, c hooks.Call) hooks.Report {
	began := time.Now()
	report := hooks.Run(ctx, w.Nodes, w.State(), c, func(id cluster.NodeID) bool {
		return w.l.push.contacts.getContact(id).Failures > 0
	})
	w.l.cfg.Log.Debug("hooks", zap.String("hook", c.Hook), zap.String("phase", c.Phase),
		zap.Int("results", len(report)), zap.Duration("took", time.Since(began)))
	return report
}

// HooksExcept implements verify.Asker.
func (v verifier) HooksExcept(ctx context.Context, idle *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report {
	st := v.l.cfg.Raft.State()
	return hooks.Run(ctx, v.Nodes, st, hooks.Call{Op: hooks.Verify(st), Phase: rpc.HooksPost, Idle: idle}, away)
}

// runFailoverHooks runs the post hooks after this node has taken over as master. The argument old is
// the previous master. If this node dies while the hooks run, they are not repeated, since its death
// causes another change of master.
func (l *Leader) runFailoverHooks(ctx context.Context, old cluster.NodeID) {
	st := l.cfg.Raft.State()
	report := hooks.Run(ctx, l.cfg.Nodes, st, hooks.Call{Op: hooks.Failover(st, st.NameOf(old)), Phase: rpc.HooksPost}, nil)
	for _, w := range report.Warnings() {
		l.cfg.Log.Warn("hooks of the change of master", zap.String("problem", w))
	}
}

// MayAdmit checks whether a node may be added, before its join token is created. It returns an error if
// the cluster has no room for the node, or if a pre hook of node-add vetoes it. Calls are serialized,
// because each node runs only a few hook requests concurrently.
func (l *Leader) MayAdmit(ctx context.Context, name cluster.Name, addresses []netip.Addr, flags cluster.Flags) error {
	if err := l.cfg.Raft.State().RoomFor(name); err != nil {
		return err
	}

	select {
	case l.admitting <- struct{}{}:
		defer func() { <-l.admitting }()
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.term.Done():
		return errClosing
	}

	op := hooks.NodeAdd(name, addresses, flags)
	op.Nodes = hooks.All(l.cfg.Raft.State())
	report := worker{l.cfg.Nodes, l}.Hooks(ctx, hooks.Call{Op: op, Phase: rpc.HooksPre})
	err := report.Veto()
	if veto, ok := errors.AsType[*hooks.Abort](err); ok {
		return cluster.Errorf(cluster.CodeHooksFailed, "%v", veto)
	}

	for _, w := range report.Warnings() {
		l.cfg.Log.Warn("hooks of node-add", zap.String("problem", w))
	}
	return nil
}
