package rolesync

import (
	"context"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

const (
	// hookLockLimit is how long a Ganeti hook waits for Machine.Lock. It is short because the holder of
	// the lock may itself be waiting for the Ganeti job that runs the hook.
	hookLockLimit = 3 * time.Second
	lockLimit     = 2 * time.Minute
	// shortCallLimit is a shorter timeout than callLimit. It limits the wait for Rolekey's master when this
	// node has had no contact with a master for a while, and also some individual reads.
	shortCallLimit = 10 * time.Second
)

// ErrBusy is returned if Pass.Run times out while waiting for Machine.Lock.
var ErrBusy = errors.New("another adopt, sync or release is running on this node")

// Machine provides the operations that a sync needs from the node on which it runs.
type Machine interface {
	Lock(ctx context.Context) (unlock func(), err error)
	// ReadConfig returns the configuration of Ganeti's master.
	ReadConfig(ctx context.Context) (ganeti.Config, error)
	// ObserveHere reads Rolekey's state from this node's masterd. If confirmed is false, the view may
	// be out of date.
	ObserveHere(ctx context.Context) (v View, confirmed bool, err error)
	// Dial returns a client for Rolekey's master, and a function that closes it.
	Dial(cfg ganeti.Config, as Caller) (Cluster, func())
	// PollNodes asks the online nodes of cfg which node is Ganeti's master.
	PollNodes(ctx context.Context, cfg ganeti.Config) Poll
	// TakeOver makes this node Rolekey's master.
	TakeOver(ctx context.Context) error
}

// Pass describes one execution of "rolekey ganeti sync".
type Pass struct {
	Machine Machine
	Self    cluster.Name
	// Hook is set if the sync runs as the hook of a Ganeti job. Because the job waits for its hook, the
	// sync then does only the work that a change of roles requires.
	Hook bool
	// MayDemote is set if the sync runs as the hook of a Ganeti operation that can demote a node. Like
	// the periodic sync, such a hook does not trust local state that no majority has confirmed, so it
	// waits if Rolekey has no master.
	MayDemote bool
	// Timer is set if the periodic timer started the sync. Since such a sync is repeated anyway, it
	// avoids resubmitting jobs that would fail because a node is down.
	Timer bool
	// AcceptOlder is set by --accept-older, with which the administrator accepts a Ganeti configuration
	// that is older than the recorded one.
	AcceptOlder bool
	Target      Target
	Unreported  Unreported
}

// Run performs the sync: it takes the machine's lock, reads Ganeti's configuration, and copies the
// roles to Rolekey. It normally does not contact the master if this node's masterd shows that the roles
// already match and there is nothing to report about p.Target.
//
// A sync that runs as a Ganeti hook waits only briefly for the lock, and then continues unlocked. The
// holder of the lock may be working from an older configuration. To make the master refuse such
// outdated changes, the unlocked hook stores its configuration's serial number even if no role differs.
func (p Pass) Run(ctx context.Context) (ganeti.Config, Result, error) {
	unlock, err := p.takeLock(ctx)
	if err == nil {
		defer unlock()
	} else if !p.Hook || ctx.Err() != nil {
		return ganeti.Config{}, Result{}, err
	}

	opts := Options{
		OnlyNew:     p.Hook,
		SkipSilent:  p.Hook || p.Timer,
		AlwaysStore: err != nil,
		target:      p.Target,
		unreported:  p.Unreported,
	}

	cfg, err := p.Machine.ReadConfig(ctx)
	if err != nil {
		return cfg, Result{}, err
	}
	if !p.Hook {
		// Have the other nodes confirm who Ganeti's master is. A hook can skip this, because only a
		// working Ganeti master runs hooks.
		opts.PollNodes = p.Machine.PollNodes
	}
	if p.AcceptOlder {
		return p.acceptOlder(ctx, cfg, opts)
	}

	r, err := p.copyRoles(ctx, cfg, opts)
	if err == nil && r.Ignored != "" && r.Ignored != NotAdopted {
		return p.followRegression(ctx, cfg, opts, r)
	}
	return cfg, r, err
}

func (p Pass) takeLock(ctx context.Context) (unlock func(), err error) {
	limit := lockLimit
	if p.Hook {
		limit = hookLockLimit
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if unlock, err = p.Machine.Lock(limited); err != nil && limited.Err() != nil && ctx.Err() == nil {
		return nil, ErrBusy
	}
	return unlock, err
}

func (p Pass) copyRoles(ctx context.Context, cfg ganeti.Config, opts Options) (Result, error) {
	v, confirmed, err := p.observeHere(ctx)
	if err != nil {
		// This node is not a candidate, or its masterd is locked or down, so ask the master.
		return p.callMaster(ctx, cfg, opts)
	}

	plan := MakePlan(cfg, v)
	mustReport := p.Target.mayHaveLostRole(cfg) || p.Target.hasChanged(cfg, plan, p.Unreported.listJobs())
	switch settled := p.isUpToDate(plan, v) && !mustReport; {
	case plan.Ignored != "" && confirmed:
		return Result{Ignored: plan.Ignored}, nil
	case settled && !confirmed && (!p.Hook || p.MayDemote):
		return p.checkWithMaster(ctx, cfg, opts)
	case settled && p.Hook && (!confirmed || !opts.AlwaysStore):
		return Result{}, nil
	case settled && !p.Hook:
		return Result{Open: plan.Blocked}, nil
	case !confirmed:
		opts.ReachLimit = shortCallLimit
	}

	r, err := p.callMaster(ctx, cfg, opts)
	if isUnreached(err) && !r.Stored && p.replaceMaster(ctx, cfg) {
		r, err = p.callMaster(ctx, cfg, opts)
		r.MovedTo = p.Self
	}
	return r, err
}

// checkWithMaster syncs through the master, with a short timeout. It is used when the local masterd's
// state matches Ganeti, but no majority confirms that state.
//
// The match may be misleading. If masterd is cut off from a working cluster, it may have missed a
// node's promotion. If Ganeti has since demoted that node, the demotion still has to be copied.
func (p Pass) checkWithMaster(ctx context.Context, cfg ganeti.Config, opts Options) (Result, error) {
	opts.ReachLimit = shortCallLimit
	r, err := p.callMaster(ctx, cfg, opts)
	if isUnreached(err) && !r.Stored && ctx.Err() == nil {
		err = errNoMajority
	}
	return r, err
}

func (p Pass) observeHere(ctx context.Context) (View, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, shortCallLimit)
	defer cancel()
	return p.Machine.ObserveHere(ctx)
}

// isUpToDate reports whether there is nothing to do, so that the master need not be called. In a hook,
// outstanding promotions are ignored, because the periodic sync retries failed promotions.
func (p Pass) isUpToDate(plan Plan, v View) bool {
	promotes := len(plan.Promote)+len(plan.PromoteLast) > 0
	return plan.Ignored == "" && !plan.Store && !plan.TakesRoles() && len(v.ActiveJobs) == 0 && (p.Hook || !promotes)
}

func (p Pass) callMaster(ctx context.Context, cfg ganeti.Config, opts Options) (Result, error) {
	c, hangUp := p.Machine.Dial(cfg, AsSync)
	defer hangUp()
	return Run(ctx, c, cfg, opts)
}

// replaceMaster makes this node Rolekey's master, and reports whether the takeover succeeded. It is
// used when the current master is working but unreachable by ssh. Otherwise a master could avoid its
// own demotion by refusing logins. The takeover is attempted only if a node is to be demoted or has
// been removed from Ganeti.
func (p Pass) replaceMaster(ctx context.Context, cfg ganeti.Config) bool {
	v, confirmed, err := p.observeHere(ctx)
	if err != nil || !confirmed || v.Master == p.Self || !isCandidate(cfg, p.Self) {
		return false
	}
	plan := MakePlan(cfg, v)
	return (plan.TakesRoles() || len(plan.Removed) > 0) && callWithin(ctx, moveLimit, p.Machine.TakeOver) == nil
}

// Preview returns the plan that Run would execute. It changes nothing.
func (p Pass) Preview(ctx context.Context) (Plan, error) {
	cfg, err := p.Machine.ReadConfig(ctx)
	if err != nil {
		return Plan{}, err
	}

	c, hangUp := p.Machine.Dial(cfg, AsSync)
	defer hangUp()

	if p.AcceptOlder {
		if r, err := p.planAcceptance(ctx, c); err != nil {
			return Plan{}, err
		} else if r != nil {
			return r.plan, nil
		}
	}

	r := run{cluster: c, cfg: cfg}
	if err := r.replan(ctx); err != nil || r.Ignored == "" {
		return r.plan, err
	}

	older, err := p.planRegression(ctx, c)
	if older == nil {
		return r.plan, err
	}
	return older.plan, nil
}
