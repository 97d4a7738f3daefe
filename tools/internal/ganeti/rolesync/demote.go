package rolesync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
)

// retakeRoles is takeRoles with a new plan.
func (r *run) retakeRoles(ctx context.Context) (refused []Issue, err error) {
	if err := r.replan(ctx); err != nil {
		return nil, err
	}
	return r.takeRoles(ctx)
}

// takeRoles moves the master if that is necessary, and demotes nodes. It returns the demotions that are refused.
func (r *run) takeRoles(ctx context.Context) (refused []Issue, err error) {
	if r.plan.KeepsMaster && len(r.Promoted) > 0 { // a promoted node may be the best successor
		if err := r.replan(ctx); err != nil {
			return nil, err
		}
	}
	if r.plan.KeepsMaster {
		failure := r.moveMaster(ctx)
		if err := r.replan(ctx); err != nil {
			return nil, err
		}
		if r.plan.KeepsMaster {
			refused = append(refused, newDemotionIssue(r.view.Master, "it is Rolekey's master, and "+failure))
		}
	}
	more, err := r.demoteNodes(ctx)
	return append(refused, more...), err
}

// moveMaster tries one successor after the other. It returns what to say if the master is still to be demoted.
func (r *run) moveMaster(ctx context.Context) (failure string) {
	ctx, cancel := context.WithTimeout(ctx, moveLimit)
	defer cancel()
	failure = "no candidate of Ganeti is a candidate of Rolekey that could take over"
	for _, to := range r.plan.Successors {
		err := r.cluster.MoveMaster(ctx, to)
		if err == nil {
			r.MovedTo = to
			return "was elected again"
		}
		if failure = fmt.Sprintf("%s did not take over: %s", to, Describe(err)); ctx.Err() != nil {
			break
		}
	}
	return failure
}

// demoteNodes submits all jobs before it waits, so that the master completes them if this process is killed.
func (r *run) demoteNodes(ctx context.Context) (refused []Issue, err error) {
	err = callWithin(ctx, demotionLimit, func(ctx context.Context) error {
		jobs := make([]int64, len(r.plan.Demote))
		for i, node := range r.plan.Demote {
			if jobs[i], err = r.cluster.SubmitRole(ctx, node, false); isUnreached(err) {
				return err
			} else if err != nil {
				refused = append(refused, newDemotionIssue(node, Describe(err)))
			}
		}
		more, err := r.awaitDemotions(ctx, jobs)
		refused = append(refused, more...)
		return err
	})
	return refused, err
}

func (r *run) awaitDemotions(ctx context.Context, jobs []int64) (refused []Issue, err error) {
	for i, node := range r.plan.Demote {
		if jobs[i] == 0 {
			continue
		}
		end, err := r.awaitRevocation(ctx, jobs[i], "the demotion of "+string(node))
		switch {
		case errors.Is(err, errStillRunning):
		case err != nil:
			return refused, err
		case end.Failure != "":
			refused = append(refused, newDemotionIssue(node, end.Failure))
		default:
			r.Demoted = append(r.Demoted, node)
		}
	}
	return refused, nil
}

// awaitOtherJobs waits for the job that takes the grants of removed nodes, and for the jobs of a run that
// was killed. If one of those has failed, this run has seen the difference and acted itself.
func (r *run) awaitOtherJobs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, demotionLimit)
	defer cancel()
	for _, job := range r.awaited {
		if _, err := r.awaitRevocation(ctx, job, "a change of roles or grants"); err != nil && !errors.Is(err, errStillRunning) {
			return err
		}
	}
	return nil
}

var errStillRunning = errors.New("the job has not ended")

// awaitRevocation waits for a job, and records as open what is not in force.
func (r *run) awaitRevocation(ctx context.Context, job int64, what string) (JobEnd, error) {
	end, err := r.cluster.AwaitJob(ctx, job)
	if errors.Is(err, context.DeadlineExceeded) {
		r.Open = append(r.Open, Issue{Revocation: true, Text: fmt.Sprintf("%s has not ended, and continues: rolekey job watch %d", what, job)})
		return end, errStillRunning
	}
	r.addTasks(job, end)
	if late := r.selectOnline(end.Late); len(late) > 0 {
		r.Open = append(r.Open, Issue{
			Revocation: true,
			Text:       fmt.Sprintf("%s is not yet in force on %s: rolekey job info %d", what, strings.Join(late, ", "), job),
		})
	}
	return end, err
}

// selectOnline omits the nodes that Ganeti has set offline or removed. Nobody expects them to answer.
func (r *run) selectOnline(nodes []cluster.Name) (names []string) {
	for _, name := range nodes {
		n, _ := findNode(r.cfg, name)
		if !n.Offline && FindRole(r.cfg, r.view.FindRecord(name)) != cluster.GanetiRemoved {
			names = append(names, string(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func newDemotionIssue(node cluster.Name, why string) Issue {
	return Issue{Node: node, Revocation: true, Text: fmt.Sprintf("%s is not demoted and keeps its access: %s", node, why)}
}
