package leader

import (
	"context"
	"strings"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/health"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// rotateAuthorities advances the rotations of the service CAs until ctx is done. It runs outside the
// job queue, so a rotation does not hold up any job.
func (l *Leader) rotateAuthorities(ctx context.Context) error {
	return l.rotator.Run(ctx, l.cfg.Raft.Watch, l.commitRotation, l.cfg.Log)
}

func (l *Leader) commitRotation(ctx context.Context, planned rotation.Change, command state.AuthoritiesChange) error {
	if _, _, err := l.Change(ctx, state.KindAuthorities, command, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}); err != nil {
		return err
	}
	l.wakeReconciler()

	log := l.cfg.Log.With(zap.String("step", planned.Step), zap.String("authorities", strings.Join(planned.Authorities, ",")))
	if len(planned.Unconfirmed) > 0 {
		log = log.With(zap.String("unconfirmed", grants.JoinAwaited(planned.Unconfirmed)))
	}
	if len(planned.Skipped) > 0 {
		log.Warn("a rotation has continued without some services", zap.String("services", grants.JoinAwaited(planned.Skipped)))
	} else {
		log.Info("a rotation has continued")
	}
	return nil
}

// isReachable reports whether a node is still reachable although a call to it has failed with err. That
// is the case if the node acknowledged the last map or beacon, and err does not indicate a closed port.
func (l *Leader) isReachable(node cluster.NodeID, err error) bool {
	c := l.push.contacts.getContact(node)
	return c.Failures == 0 && !c.At.IsZero() && verify.ClassifyError(err) != health.NothingListens
}

// NoteServices records r, a report about the services on a node. It is called when a command has
// fetched the report, so that the cluster's status agrees with the command's output. r must include the
// results of the services' checks.
func (l *Leader) NoteServices(node cluster.NodeID, r *rpc.GrantsReport) {
	l.rotator.NoteServices(node, r)
}

// AwaitGrants implements verify.GrantAsker. It also records the node's report, so that the cluster's
// status shows the same as verify.
func (v verifier) AwaitGrants(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	report, err := v.Nodes.AwaitGrants(ctx, node, r)
	if err == nil {
		v.l.NoteServices(node, &report)
	}
	return report, err
}

// Rotations implements rotation.Lister.
func (l *Leader) Rotations() []grants.Rotation { return l.rotator.Rotations() }

// RefreshRotations implements rotation.Lister.
func (l *Leader) RefreshRotations(ctx context.Context) []grants.Rotation {
	return l.rotator.RefreshRotations(ctx)
}

// PreviewRotations implements rotation.Lister.
func (l *Leader) PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation {
	return l.rotator.PreviewRotations(ctx, next)
}

// Rotator implements rotator.Owner.
func (w worker) Rotator() *rotator.Driver { return w.l.rotator }

// Rotations implements rotation.Lister.
func (w worker) Rotations() []grants.Rotation { return w.l.Rotations() }

// RefreshRotations implements rotation.Lister.
func (w worker) RefreshRotations(ctx context.Context) []grants.Rotation {
	return w.l.RefreshRotations(ctx)
}

// PreviewRotations implements rotation.Lister.
func (w worker) PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation {
	return w.l.PreviewRotations(ctx, next)
}

// Rotations implements rotation.Lister.
func (v verifier) Rotations() []grants.Rotation { return v.l.Rotations() }

// RefreshRotations implements rotation.Lister.
func (v verifier) RefreshRotations(ctx context.Context) []grants.Rotation {
	return v.l.RefreshRotations(ctx)
}

// PreviewRotations implements rotation.Lister.
func (v verifier) PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation {
	return v.l.PreviewRotations(ctx, next)
}
