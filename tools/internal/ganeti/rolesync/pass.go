package rolesync

import (
	"context"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/tools/internal/ganeti"
)

const (
	// hookLockLimit is short, because the holder of the lock may be waiting for the job that runs the hook.
	hookLockLimit = 3 * time.Second
	lockLimit     = 2 * time.Minute
	// lostLimit is how long a pass waits for a master if this node has not heard of one for a while.
	lostLimit = 10 * time.Second
)

// ErrBusy means that the lock was not free in time.
var ErrBusy = errors.New("another adopt, sync or release is running on this node")

// Machine is the node on which a pass runs.
type Machine interface {
	Lock(ctx context.Context) (unlock func(), err error)
	// ReadConfig returns the configuration of Ganeti's master.
	ReadConfig(ctx context.Context) (ganeti.Config, error)
	// ObserveHere is the function of that name.
	ObserveHere(ctx context.Context) (v View, confirmed bool, err error)
	// Dial returns Rolekey's master, and the function that ends the connection.
	Dial(cfg ganeti.Config, as Caller) (Cluster, func())
	// PollNodes is the function of that name.
	PollNodes(ctx context.Context, cfg ganeti.Config) Poll
	// TakeOver makes this node Rolekey's master.
	TakeOver(ctx context.Context) error
}

// Pass is one "rolekey ganeti sync".
type Pass struct {
	Machine Machine
	Self    cluster.Name
	// Hook is set if a job of Ganeti waits. The pass then does only what a change of roles needs.
	Hook bool
	// MayDemote is set for the hook of an operation that can demote a node. Like the timer, it does not
	// believe a view that no majority confirms, and so it waits if there is no master.
	MayDemote bool
	// Timer is set if the pass is repeated anyway. It then leaves no failed job for a node that is down.
	Timer bool
	// AcceptOlder is set if root accepts a configuration with a lower serial number.
	AcceptOlder bool
	Target      Target
	Unreported  Unreported
}

// Run takes the lock, reads the configuration, and calls the master unless this node's masterd
// shows that nothing differs, and there is nothing to report about the Target.
//
// A hook goes on without the lock if that is not free soon. It then stores the serial number in any
// case, so the master refuses what the holder of the lock may do by an older configuration.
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
	if !p.Hook { // only a working master of Ganeti runs hooks
		opts.PollNodes = p.Machine.PollNodes
	}
	if p.AcceptOlder {
		return p.acceptOlder(ctx, cfg, opts)
	}
	r, err := p.copyRoles(ctx, cfg, opts)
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
	if err != nil { // this node is no candidate, or its masterd is locked or down
		return p.callMaster(ctx, cfg, opts)
	}

	plan := MakePlan(cfg, v)
	mustReport := p.Target.mayHaveLostRole(cfg) || p.Target.hasChanged(cfg, plan, p.Unreported.listJobs())
	switch settled := p.isSettled(plan, v) && !mustReport; {
	case plan.Ignored != "" && confirmed:
		return Result{Ignored: plan.Ignored}, nil
	case settled && !confirmed && (!p.Hook || p.MayDemote):
		return p.checkWithMaster(ctx, cfg, opts)
	case settled && p.Hook && (!confirmed || !opts.AlwaysStore):
		return Result{}, nil
	case settled && !p.Hook:
		return Result{Open: plan.Blocked}, nil
	case !confirmed:
		opts.ReachLimit = lostLimit
	}

	r, err := p.callMaster(ctx, cfg, opts)
	if isUnreached(err) && !r.Stored && p.replaceMaster(ctx, cfg) {
		r, err = p.callMaster(ctx, cfg, opts)
		r.MovedTo = p.Self
	}
	return r, err
}

// checkWithMaster follows an unconfirmed view that shows no difference. Only this node's masterd may be
// cut off, and it may have missed the promotion that Ganeti has taken back.
func (p Pass) checkWithMaster(ctx context.Context, cfg ganeti.Config, opts Options) (Result, error) {
	opts.ReachLimit = lostLimit
	r, err := p.callMaster(ctx, cfg, opts)
	if isUnreached(err) && !r.Stored && ctx.Err() == nil {
		err = errNoMajority
	}
	return r, err
}

func (p Pass) observeHere(ctx context.Context) (View, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, lostLimit)
	defer cancel()
	return p.Machine.ObserveHere(ctx)
}

// isSettled reports whether the master need not be called. The timer repeats promotions that have failed.
func (p Pass) isSettled(plan Plan, v View) bool {
	promotes := len(plan.Promote)+len(plan.PromoteLast) > 0
	return plan.Ignored == "" && !plan.Store && !plan.TakesRoles() && len(v.ActiveJobs) == 0 && (p.Hook || !promotes)
}

func (p Pass) callMaster(ctx context.Context, cfg ganeti.Config, opts Options) (Result, error) {
	c, hangUp := p.Machine.Dial(cfg, AsSync)
	defer hangUp()
	return Run(ctx, c, cfg, opts)
}

// replaceMaster takes over from a working master that ssh does not reach, if access is to be taken
// away. Otherwise a node could keep its role by refusing logins. It reports whether this node is the master.
func (p Pass) replaceMaster(ctx context.Context, cfg ganeti.Config) bool {
	v, confirmed, err := p.observeHere(ctx)
	if err != nil || !confirmed || v.Master == p.Self || !isCandidate(cfg, p.Self) {
		return false
	}
	plan := MakePlan(cfg, v)
	return (plan.TakesRoles() || len(plan.Removed) > 0) && callWithin(ctx, moveLimit, p.Machine.TakeOver) == nil
}

// Preview returns the plan of a pass, and changes nothing.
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
	err = r.replan(ctx)
	return r.plan, err
}
