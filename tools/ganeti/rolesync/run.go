package rolesync

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// Cluster provides the calls that a sync makes to Rolekey's master.
type Cluster interface {
	Observe(ctx context.Context) (View, error)
	StoreRoles(ctx context.Context, roles wire.GanetiRoles) (wire.GanetiRolesStored, error)
	SubmitRole(ctx context.Context, node cluster.Name, candidate bool) (job int64, err error)
	// AwaitJob waits for a job to finish. An error means that the outcome is unknown; a failed job is
	// reported in JobEnd.Failure.
	AwaitJob(ctx context.Context, job int64) (JobEnd, error)
	// AwaitPastJob is like AwaitJob, for a job that may no longer exist. If the master does not have the
	// job, it fails at once with cluster.CodeNotFound.
	AwaitPastJob(ctx context.Context, job int64) (JobEnd, error)
	ListRemaining(ctx context.Context) (remaining.List, error)
	CancelJob(ctx context.Context, job int64) error
	MoveMaster(ctx context.Context, to cluster.Name) error
}

// JobEnd is the result of a job.
type JobEnd struct {
	Failure  string         // the job's error message, or empty if it succeeded
	Late     []cluster.Name // nodes that have not yet applied the job's change
	Findings finding.List
	Unread   error // non-nil if Findings could not be fetched
}

// Timeouts for requests to Rolekey's master. When the sync runs as a hook, they also determine how long
// Ganeti's command is blocked.
const (
	callLimit         = 20 * time.Second
	headStart         = 3 * time.Second  // how long to wait for promotions before starting demotions
	promotionLimit    = 30 * time.Second // total wait for all promotions
	unresponsiveLimit = 10 * time.Second // total wait for the promotions of unresponsive nodes
	moveLimit         = 20 * time.Second
	demotionLimit     = 60 * time.Second // total wait for all demotions
)

// Options changes what Run does.
type Options struct {
	// OnlyNew makes Run skip outstanding promotions, which a later run will retry. It has no effect if
	// Ganeti's roles have changed or a node is to be demoted.
	OnlyNew bool
	// SkipSilent makes Run skip jobs that are expected to fail: promotions of nodes that do not answer
	// the master, and demotions that lack a majority. It has no effect if Ganeti's roles have changed.
	SkipSilent bool
	// AlwaysStore makes Run store the serial number of Ganeti's configuration even if no role differs,
	// so that the master refuses a concurrent run that has an older configuration.
	AlwaysStore bool
	// ReachLimit is the timeout for Run's first request to the master. Zero means callLimit.
	ReachLimit time.Duration
	// PollNodes, if non-nil, is called before new roles are stored, to ask Ganeti's nodes who their
	// master is. The configuration's serial number is not proof enough, because a previous master that
	// comes back can have a higher one than the current master.
	PollNodes func(context.Context, ganeti.Config) Poll

	target     Target
	unreported Unreported
}

// Result describes what a sync has changed and which problems remain.
type Result struct {
	Ignored  string // why Ganeti's configuration was ignored; empty if it was used
	Stored   bool
	Removed  []cluster.Name
	Promoted []cluster.Name
	MovedTo  cluster.Name // Rolekey's new master, if the sync transferred leadership
	Demoted  []cluster.Name
	Open     []Issue
	Tasks    []string // follow-up work for the administrator, one line each

	AcceptedOlder bool
}

// HasChanges reports whether any node was promoted, demoted or recorded as removed.
func (r Result) HasChanges() bool { return len(r.Removed)+len(r.Promoted)+len(r.Demoted) > 0 }

// run holds the state of one call of Run.
type run struct {
	Result
	cluster   Cluster
	cfg       ganeti.Config
	view      View
	before    View // the view before the run stored any roles
	plan      Plan
	submitted []syncJob
	awaited   []int64   // IDs of jobs to wait for that this run did not submit
	pending   []syncJob // promotion jobs whose result is not known yet
	ended     []endedJob

	target     Target
	unreported Unreported
}

// Run changes Rolekey's node roles to match the Ganeti configuration cfg. The caller should read cfg
// after taking Machine.Lock. If the error is nil and Result.Open is empty, all demotions are in force
// on the nodes that are online in Ganeti.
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
		// Plan again, because a hook may have changed the roles during the poll: hooks wait only
		// briefly for the lock and then continue without it.
		if err := r.replan(ctx); err != nil || r.Ignored != "" {
			return err
		}
	}

	r.before = r.view
	r.awaited = append(r.awaited, r.view.ActiveJobs...)
	promotes := !opts.OnlyNew || r.plan.Store || r.plan.TakesRoles() || r.hasTargetChanged()
	if r.plan.Store || opts.AlwaysStore {
		if err := r.storeRoles(ctx, r.listRoles()); err != nil || r.Ignored != "" {
			return err
		}
	}

	if !promotes {
		return r.awaitOtherJobs(ctx)
	}
	return r.changeRoles(ctx, opts)
}

// changeRoles performs the planned promotions and demotions. It submits the promotions first, but waits
// at most headStart before it submits the demotions, to which the master gives priority. A refused
// demotion is retried after the promotions, because it may have needed the new candidates.
func (r *run) changeRoles(ctx context.Context, opts Options) error {
	silent := r.plan.PromoteLast
	r.Open = append(r.Open, r.plan.Blocked...)
	r.submitPromotions(ctx, r.plan.Promote)
	r.awaitPromotions(ctx, headStart)

	isRepeated := opts.SkipSilent && !r.Stored && len(r.Promoted) == 0 && !r.hasTargetChanged()
	refused, err := r.runDemotions(ctx, isRepeated)
	if err != nil {
		return err
	}
	r.finishPromotions(ctx, promotionLimit)
	if len(refused) > 0 {
		if refused, err = r.retryDemotions(ctx, refused); err != nil {
			return err
		}
	}
	r.Open = append(r.Open, refused...)
	if err := r.awaitOtherJobs(ctx); err != nil {
		return err
	}
	r.promoteUnresponsive(ctx, silent, opts.SkipSilent && !r.Stored)
	return ctx.Err()
}

func (r *run) hasTargetChanged() bool {
	return r.target.hasChanged(r.cfg, r.plan, r.unreported.listJobs())
}

// submitRole submits a job that promotes or demotes node. It saves the job in r.unreported, so that
// Ganeti's hook for that node can report the result.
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
		return nil // another sync has already stored a newer configuration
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
