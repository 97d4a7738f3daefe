package jobs

import (
	"context"

	"go.uber.org/zap"

	"rolekey/internal/audit"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// fullCluster extends Cluster with all the other methods that the job engine needs.
type fullCluster interface {
	Cluster
	Confirmer
	engine.Backend
}

// master adapts a fullCluster to engine.Master. It converts results from this package's public Spread
// type to engine.Spread.
type master struct {
	engine.Backend
	c fullCluster
}

func convertSpread(s Spread, err error) (engine.Spread, error) {
	return engine.Spread{
		Done: s.Done, All: s.All, Unreachable: s.Unreachable, Unsaved: s.Unsaved, Problems: s.Problems, Notes: s.Notes,
		NotAskingNodes: s.NotAskingNodes, PeopleUntil: s.PeopleUntil, Faults: s.Faults,
	}, err
}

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
	lossProver      = access.Prover
	rotationLister  = rotation.Lister
)

// adapter turns a Cluster into a fullCluster by supplying fallbacks for the methods that it lacks.
type adapter struct {
	Cluster
	Confirmer
	AccessCloser
	nodekeys.Prover
	required.SSHJudger
	verify.GrantAsker
	verify.KeyFinder
	verify.Locker
	remainingLister
	lossProver
	access.ScopeChecker
	rotationLister
	driver *rotator.Driver
}

func adaptCluster(c Cluster, log *zap.Logger) fullCluster {
	f := fallback{required.Missing{State: c.State, Now: c.Now}, c, log}
	a := &adapter{
		Cluster: c, Confirmer: assertOr[Confirmer](c, f), AccessCloser: assertOr[AccessCloser](c, f), Prover: assertOr[nodekeys.Prover](c, f),
		GrantAsker: assertOr[verify.GrantAsker](c, f), KeyFinder: assertOr[verify.KeyFinder](c, f), Locker: assertOr[verify.Locker](c, f),
		remainingLister: assertOr[access.Lister](c, f), lossProver: assertOr[access.Prover](c, f),
		ScopeChecker: assertOr[access.ScopeChecker](c, f), SSHJudger: assertOr[required.SSHJudger](c, f),
	}
	a.driver = rotator.New(a)
	a.rotationLister = assertOr[rotation.Lister](c, a.driver)
	return a
}

// Rotator implements rotator.Owner.
func (a *adapter) Rotator() *rotator.Driver { return a.driver }

// IsClockAgreed implements engine.Backend. It returns false, because a Cluster has no information about
// the nodes' clocks.
func (*adapter) IsClockAgreed() bool { return false }

// DescribeTrust implements engine.Backend. It returns only the node's name, because a Cluster has no
// information about the nodes' leases.
func (*adapter) DescribeTrust(n *state.Node, _ bool) state.Unreachable {
	return state.Unreachable{Node: string(n.Name)}
}

// assertOr returns c as a T if the type assertion succeeds, and fallback otherwise.
func assertOr[T any](c any, fallback T) T {
	if t, ok := c.(T); ok {
		return t
	}
	return fallback
}

// fallback provides default implementations of the methods that are optional for a Cluster.
type fallback struct {
	required.Missing
	c   Cluster
	log *zap.Logger
}

func (f fallback) Confirm(ctx context.Context) (Spread, error) { return f.c.Republish(ctx) }

func (f fallback) Audit(e audit.Event) { f.log.Info("audit event", zap.Any("event", e)) }
