package rolesync

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// Cluster is Rolekey's master, as sync calls it.
type Cluster interface {
	Observe(ctx context.Context) (View, error)
	StoreRoles(ctx context.Context, roles wire.GanetiRoles) (wire.GanetiRolesStored, error)
	SubmitRole(ctx context.Context, node cluster.Name, candidate bool) (job int64, err error)
	// AwaitJob waits for the end of a job. The error means that the end is not known.
	AwaitJob(ctx context.Context, job int64) (JobEnd, error)
	ListRemaining(ctx context.Context) (remaining.List, error)
	CancelJob(ctx context.Context, job int64) error
	MoveMaster(ctx context.Context, to cluster.Name) error
}

// JobEnd is the result of a job.
type JobEnd struct {
	Failure  string         // empty: the job has succeeded
	Late     []cluster.Name // nodes on which its change is not in force
	Findings finding.List
	Unread   error // why the findings are not known
}

// Limits of the waits for the master. Ganeti's command waits as long as its hook does.
const (
	callLimit      = 20 * time.Second
	headStart      = 3 * time.Second  // of promotions before demotions
	promotionLimit = 30 * time.Second // for all together
	silentLimit    = 10 * time.Second // for promotions of nodes that do not answer
	moveLimit      = 20 * time.Second
	demotionLimit  = 60 * time.Second // for all together
)

// Options changes what Run does.
type Options struct {
	// OnlyNew leaves promotions to a later run unless Ganeti's roles have changed, or a node is to be demoted.
	OnlyNew bool
	// SkipSilent leaves out the promotions of nodes that do not answer the master, and the demotions
	// that lack a majority, unless Ganeti's roles have changed.
	SkipSilent bool
	// AlwaysStore stores the serial number even if no role differs, so that the master refuses
	// a concurrent run with an older configuration.
	AlwaysStore bool
	// ReachLimit is how long Run waits for a master; zero: as long as for any call.
	ReachLimit time.Duration
	// PollNodes, if it is set, is called before new roles are stored. A former master that comes back
	// can have a higher serial number than the present one.
	PollNodes func(context.Context, ganeti.Config) Poll

	target     Target
	unreported Unreported
}

// Result says what a run has done.
type Result struct {
	Ignored  string // see Plan
	Stored   bool
	Removed  []cluster.Name
	Promoted []cluster.Name
	MovedTo  cluster.Name // the new master
	Demoted  []cluster.Name
	Open     []Issue
	Tasks    []string // what root has to do, although the roles are copied

	AcceptedOlder bool
}

// HasChanges reports whether a node has got or lost a role, or was removed.
func (r Result) HasChanges() bool { return len(r.Removed)+len(r.Promoted)+len(r.Demoted) > 0 }

// run is one call of Run.
type run struct {
	Result
	cluster   Cluster
	cfg       ganeti.Config
	view      View
	before    View // the view before the run stored any roles
	plan      Plan
	submitted []syncJob
	awaited   []int64   // jobs that the run has not submitted itself
	pending   []syncJob // promotions whose end is not known yet
	ended     []endedJob

	target     Target
	unreported Unreported
}

// Run gives Rolekey the roles of a configuration. The caller has read that after it took the lock.
// If the error is nil and nothing is open, all demotions are in force on the nodes that Ganeti has online.
func Run(ctx context.Context, c Cluster, cfg ganeti.Config, opts Options) (Result, error) {
	r := &run{cluster: c, cfg: cfg}
	return r.finishRun(ctx, opts)
}

func (r *run) finishRun(ctx context.Context, opts Options) (Result, error) {
	r.target = opts.target
	r.unreported = opts.unreported

	err := r.copyRoles(ctx, opts)
	if r.target.Name != "" && err == nil && r.Ignored == "" {
		r.reportTarget(ctx)
	} else {
		r.reportJobs(r.ended)
	}

	slices.SortStableFunc(r.Open, func(a, b Issue) int { return preferTrue(a.Revocation, b.Revocation) })
	return r.Result, err
}

func (r *run) copyRoles(ctx context.Context, opts Options) error {
	if err := callWithin(ctx, cmp.Or(opts.ReachLimit, callLimit), r.replan); err != nil || r.Ignored != "" {
		return err
	}

	if r.plan.Store && opts.PollNodes != nil {
		if poll := opts.PollNodes(ctx, r.cfg); poll.IsOutvoted() {
			r.Ignored = poll.DescribeOutvoted(r.cfg)
			return nil
		}
		if err := r.replan(ctx); err != nil || r.Ignored != "" { // a hook does not wait as long for the lock
			return err
		}
	}

	r.before = r.view
	r.awaited = append(r.awaited, r.view.ActiveJobs...)
	promotes := !opts.OnlyNew || r.plan.Store || r.plan.TakesRoles() || r.hasTargetChanged()
	if r.plan.Store || opts.AlwaysStore {
		if err := r.storeRoles(ctx, ListRoles(r.cfg)); err != nil || r.Ignored != "" {
			return err
		}
	}

	if !promotes {
		return r.awaitOtherJobs(ctx)
	}
	return r.changeRoles(ctx, opts)
}

// changeRoles gives promotions a head start, but lets no demotion wait for their end: the master runs
// demotions first. A refused demotion is tried again after the promotions, which it may have needed.
func (r *run) changeRoles(ctx context.Context, opts Options) error {
	silent := r.plan.PromoteLast
	r.Open = append(r.Open, r.plan.Blocked...)
	r.submitPromotions(ctx, r.plan.Promote)
	r.awaitPromotions(ctx, headStart)

	isRepeated := opts.SkipSilent && !r.Stored && len(r.Promoted) == 0 && !r.hasTargetChanged()
	refused, err := r.takeRoles(ctx, isRepeated)
	if err != nil {
		return err
	}
	r.finishPromotions(ctx, promotionLimit)
	if len(refused) > 0 {
		if refused, err = r.retakeRoles(ctx, refused); err != nil {
			return err
		}
	}
	r.Open = append(r.Open, refused...)
	if err := r.awaitOtherJobs(ctx); err != nil {
		return err
	}
	r.promoteSilent(ctx, silent, opts.SkipSilent && !r.Stored)
	return ctx.Err()
}

func (r *run) hasTargetChanged() bool {
	return r.target.hasChanged(r.cfg, r.plan, r.unreported.listJobs())
}

// submitRole submits a promotion or a demotion, and notes it for the hook of its node.
func (r *run) submitRole(ctx context.Context, kind jobKind, node cluster.Name) (syncJob, error) {
	id, err := r.cluster.SubmitRole(ctx, node, kind == promotionJob)
	if err != nil {
		return syncJob{}, err
	}

	job := syncJob{id, kind, node}
	r.unreported.noteJob(job)
	r.submitted = append(r.submitted, job)
	return job, nil
}

func (r *run) observeCluster(ctx context.Context) error {
	return callWithin(ctx, callLimit, func(ctx context.Context) (err error) {
		r.view, err = r.cluster.Observe(ctx)
		return err
	})
}

func (r *run) replan(ctx context.Context) error {
	err := r.observeCluster(ctx)
	if err == nil {
		r.plan = MakePlan(r.cfg, r.view)
		r.Ignored = r.plan.Ignored
	}
	return err
}

func (r *run) storeRoles(ctx context.Context, roles wire.GanetiRoles) error {
	var stored wire.GanetiRolesStored
	err := callWithin(ctx, callLimit, func(ctx context.Context) (err error) {
		stored, err = r.cluster.StoreRoles(ctx, roles)
		return err
	})
	if cluster.CodeOf(err) == cluster.CodeConflict && r.replan(ctx) == nil && r.Ignored != "" {
		return nil // a run with a newer configuration came first
	}
	if err != nil {
		return err
	}
	r.Stored, r.Removed = r.plan.Store, r.plan.Removed
	for _, text := range stored.Warnings {
		r.Open = append(r.Open, Issue{Text: text, Revocation: true})
	}
	if stored.Job != 0 {
		r.awaited = append(r.awaited, stored.Job)
		for _, node := range r.Removed {
			r.unreported.noteJob(syncJob{stored.Job, removalJob, node})
		}
	}
	return nil
}
