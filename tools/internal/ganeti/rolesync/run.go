package rolesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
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
	CancelJob(ctx context.Context, job int64) error
	MoveMaster(ctx context.Context, to cluster.Name) error
}

// JobEnd is the result of a job.
type JobEnd struct {
	Failure string         // empty: the job has succeeded
	Late    []cluster.Name // nodes on which its change is not in force
}

// Limits of the waits for the master. Ganeti's command waits as long as its hook does.
const (
	callLimit      = 20 * time.Second
	promotionLimit = 30 * time.Second // for each
	delayLimit     = 10 * time.Second // for all promotions together, if a demotion waits
	moveLimit      = 20 * time.Second
	demotionLimit  = 60 * time.Second // for all together
)

// Options changes what Run does.
type Options struct {
	// OnlyNew leaves promotions to a later run unless Ganeti's roles have changed, or a node is to be demoted.
	OnlyNew bool
	// AlwaysStore stores the serial number even if no role differs, so that the master refuses
	// a concurrent run with an older configuration.
	AlwaysStore bool
	// ReachLimit is how long Run waits for a master; zero: as long as for any call.
	ReachLimit time.Duration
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
}

// HasChanges reports whether a node has got or lost a role, or was removed.
func (r Result) HasChanges() bool { return len(r.Removed)+len(r.Promoted)+len(r.Demoted) > 0 }

// run is one call of Run.
type run struct {
	Result
	cluster Cluster
	cfg     ganeti.Config
	view    View
	plan    Plan
	awaited []int64 // jobs that the run has not submitted itself
}

// Run gives Rolekey the roles of a configuration. The caller has read that after it took the lock.
// If the error is nil and nothing is open, all demotions are in force on the nodes that Ganeti has online.
func Run(ctx context.Context, c Cluster, cfg ganeti.Config, opts Options) (Result, error) {
	r := &run{cluster: c, cfg: cfg}
	err := r.copyRoles(ctx, opts)
	slices.SortStableFunc(r.Open, func(a, b Issue) int { return preferTrue(a.Revocation, b.Revocation) })
	return r.Result, err
}

func (r *run) copyRoles(ctx context.Context, opts Options) error {
	if err := callWithin(ctx, cmp.Or(opts.ReachLimit, callLimit), r.replan); err != nil || r.Ignored != "" {
		return err
	}
	r.awaited = r.view.ActiveJobs
	promotes := !opts.OnlyNew || r.plan.Store || r.plan.TakesRoles()
	if r.plan.Store || opts.AlwaysStore {
		if err := r.storeRoles(ctx); err != nil || r.Ignored != "" {
			return err
		}
	}
	if promotes {
		r.promoteFirst(ctx)
	}
	if err := r.takeRoles(ctx); err != nil {
		return err
	}
	if promotes {
		r.promoteLast(ctx)
	}
	return ctx.Err()
}

func (r *run) replan(ctx context.Context) (err error) {
	err = callWithin(ctx, callLimit, func(ctx context.Context) (err error) {
		r.view, err = r.cluster.Observe(ctx)
		return err
	})
	if err == nil {
		r.plan = MakePlan(r.cfg, r.view)
		r.Ignored = r.plan.Ignored
	}
	return err
}

func (r *run) storeRoles(ctx context.Context) error {
	var stored wire.GanetiRolesStored
	err := callWithin(ctx, callLimit, func(ctx context.Context) (err error) {
		stored, err = r.cluster.StoreRoles(ctx, ListRoles(r.cfg))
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
	}
	return nil
}

func (r *run) promoteFirst(ctx context.Context) {
	r.Open = append(r.Open, r.plan.Blocked...)
	if r.plan.TakesRoles() || len(r.awaited) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, delayLimit)
		defer cancel()
	}
	for _, node := range r.plan.Promote {
		r.promoteNode(ctx, node)
	}
}

// promoteLast tries a node that does not answer once, when Ganeti has promoted it. Otherwise each
// run would wait for it, and leave a failed job.
func (r *run) promoteLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, delayLimit)
	defer cancel()
	for _, node := range slices.Concat(r.plan.Promote, r.plan.PromoteLast) {
		switch {
		case r.hasTried(node):
		case r.Stored || slices.Contains(r.plan.Promote, node):
			r.promoteNode(ctx, node)
		default:
			r.Open = append(r.Open, newPromotionIssue(node, "it does not answer Rolekey's master"))
		}
	}
}

func (r *run) hasTried(node cluster.Name) bool {
	return slices.Contains(r.Promoted, node) || slices.ContainsFunc(r.Open, func(i Issue) bool { return i.Node == node && !i.Revocation })
}

func (r *run) promoteNode(ctx context.Context, node cluster.Name) {
	if err := callWithin(ctx, promotionLimit, func(ctx context.Context) error { return r.runPromotion(ctx, node) }); err != nil {
		r.Open = append(r.Open, newPromotionIssue(node, Describe(err)))
		return
	}
	r.Promoted = append(r.Promoted, node)
}

// runPromotion cancels a job that does not end in time, so that no demotion is queued behind it.
func (r *run) runPromotion(ctx context.Context, node cluster.Name) error {
	job, err := r.cluster.SubmitRole(ctx, node, true)
	if err != nil {
		return err
	}
	end, err := r.cluster.AwaitJob(ctx, job)
	if err != nil {
		// The master refuses this for a job that has made its change, which then only waits for nodes.
		_ = callWithin(context.WithoutCancel(ctx), cancelLimit, func(ctx context.Context) error { return r.cluster.CancelJob(ctx, job) })
		return fmt.Errorf("the end of job %d is not known: %s", job, Describe(err))
	}
	if end.Failure != "" {
		return errors.New(end.Failure)
	}
	return nil
}
