package jobs

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// fullCluster is all that jobs need. Package leader checks its parts at compile time.
type fullCluster interface {
	Cluster
	Confirmer
	engine.Backend
}

// master is the engine.Master. It converts Spread, which is a released type of this package.
type master struct {
	engine.Backend
	c fullCluster
}

func convertSpread(s Spread, err error) (engine.Spread, error) { return engine.Spread(s), err }

func (m master) Change(ctx context.Context, kind string, body any, actor, request string) (engine.Spread, error) {
	return convertSpread(m.c.Change(ctx, kind, body, actor, request))
}

func (m master) Republish(ctx context.Context) (engine.Spread, error) {
	return convertSpread(m.c.Republish(ctx))
}

func (m master) Redistribute(ctx context.Context) (engine.Spread, error) {
	return convertSpread(m.c.Redistribute(ctx))
}

func (m master) Confirm(ctx context.Context) (engine.Spread, error) {
	return convertSpread(m.c.Confirm(ctx))
}

type (
	remainingLister = access.Lister
	rotationLister  = rotation.Lister
)

// adapter makes a fullCluster of a Cluster that lacks some of its methods.
type adapter struct {
	Cluster
	Confirmer
	AccessCloser
	nodekeys.Prover
	verify.GrantAsker
	verify.KeyFinder
	verify.Locker
	remainingLister
	access.ScopeChecker
	rotationLister
	driver *rotator.Driver
}

func adaptCluster(c Cluster, log *zap.Logger) fullCluster {
	f := fallback{c, log}
	a := &adapter{
		Cluster: c, Confirmer: assertOr[Confirmer](c, f), AccessCloser: assertOr[AccessCloser](c, f), Prover: assertOr[nodekeys.Prover](c, f),
		GrantAsker: assertOr[verify.GrantAsker](c, f), KeyFinder: assertOr[verify.KeyFinder](c, f), Locker: assertOr[verify.Locker](c, f),
		remainingLister: assertOr[access.Lister](c, f), ScopeChecker: assertOr[access.ScopeChecker](c, f),
	}
	a.driver = rotator.New(a)
	a.rotationLister = assertOr[rotation.Lister](c, a.driver)
	return a
}

// Rotator implements rotator.Owner.
func (a *adapter) Rotator() *rotator.Driver { return a.driver }

// assertOr returns c as a T if it is one, and else the fallback.
func assertOr[T any](c any, fallback T) T {
	if t, ok := c.(T); ok {
		return t
	}
	return fallback
}

// fallback has the methods that a Cluster need not have. Its calls to nodes fail, so that a job
// names these nodes.
type fallback struct {
	c   Cluster
	log *zap.Logger
}

var errCannotAsk = errors.New("it cannot be asked")

func (fallback) Alive(context.Context, cluster.NodeID) error { return errCannotAsk }

func (fallback) GrantsSettle(context.Context, cluster.NodeID, rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return rpc.GrantsReport{}, errCannotAsk
}

func (fallback) RootKeys(context.Context, cluster.NodeID) (rpc.RootKeysReply, error) {
	return rpc.RootKeysReply{}, errCannotAsk
}

func (fallback) Lock(context.Context, cluster.NodeID, rpc.LockRequest) (rpc.LockReply, error) {
	return rpc.LockReply{}, errCannotAsk
}

func (fallback) DisableLines(context.Context, cluster.NodeID, rpc.DisableLinesRequest) (rpc.DisableLinesReply, error) {
	return rpc.DisableLinesReply{}, errCannotAsk
}

func (fallback) KillLeftovers(context.Context, cluster.NodeID, rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error) {
	return rpc.KillLeftoversReply{}, errCannotAsk
}

func (f fallback) Confirm(ctx context.Context) (Spread, error) { return f.c.Republish(ctx) }

func (f fallback) Audit(e audit.Event) { f.log.Info("audit event", zap.Any("event", e)) }

// ListKeySources names no node: without reports, Remaining lists all of them as unknown.
func (fallback) ListKeySources() []cluster.Name { return nil }

func (f fallback) Remaining() remaining.List { return f.listRemaining(f.c.State()) }

func (f fallback) RefreshRemaining(context.Context) remaining.List { return f.Remaining() }

func (f fallback) PreviewRemaining(_ context.Context, next *state.State) remaining.List {
	return f.listRemaining(next)
}

func (f fallback) RefreshScopedAccess(_ context.Context, n *state.Node) (remaining.List, error) {
	if access.HasLeftScope(f.c.State(), n) {
		return nil, errCannotAsk
	}
	return nil, nil
}

// listRemaining returns what follows from the state alone.
func (f fallback) listRemaining(s *state.State) remaining.List {
	return access.ListRemaining(access.Input{State: s, Revocations: s.ListRevocations(), Now: f.c.Now()})
}
