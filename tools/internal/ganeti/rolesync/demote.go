package rolesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
)

// retakeRoles is takeRoles with a new plan. The earlier refusals stand if a majority is still missing.
func (r *run) retakeRoles(ctx context.Context, earlier []Issue) (refused []Issue, err error) {
	if err := r.replan(ctx); err != nil {
		return nil, err
	}
	if !r.plan.KeepsMaster && len(r.predictRefusals()) == len(earlier) {
		return earlier, nil
	}
	return r.takeRoles(ctx, false)
}

// predictRefusals returns an issue for each planned demotion, or none if any of them may have a majority.
func (r *run) predictRefusals() (refused []Issue) {
	for _, node := range r.plan.Demote {
		var up, down []string
		for _, m := range r.view.Members {
			switch {
			case !m.Voter || m.Name == node:
			case m.canVote() || m.Name == r.view.Master:
				up = append(up, string(m.Name))
			default:
				down = append(down, string(m.Name))
			}
		}
		if !r.view.FindMember(node).Voter || len(down) == 0 || len(up) > len(down)+1 {
			return nil
		}

		refused = append(refused, newDemotionIssue(node, "the voters have no majority without it; bring "+strings.Join(down, ", ")+
			" back, or set nodes offline that will not come back: gnt-node modify --offline=yes --auto-promote NODE"))
	}
	return refused
}

// takeRoles moves the master if that is necessary, and demotes nodes. It returns the demotions that are refused.
// If isRepeated is set, it submits no jobs that are expected to fail.
func (r *run) takeRoles(ctx context.Context, isRepeated bool) (refused []Issue, err error) {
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

	if expected := r.predictRefusals(); isRepeated && len(expected) > 0 {
		return append(refused, expected...), nil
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
		failure = fmt.Sprintf("%s did not take over: %s", to, Describe(err))
		if ctx.Err() != nil {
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
			} else {
				r.noteIn.noteJob(notedJob{jobs[i], "the demotion of " + string(node)})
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
		end, err := r.cluster.AwaitJob(ctx, jobs[i])
		switch err := r.recordEnd(jobs[i], "the demotion of "+string(node), end, err); {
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
// It also reports on the jobs that other passes have noted.
func (r *run) awaitOtherJobs(ctx context.Context, noted []notedJob) error {
	ctx, cancel := context.WithTimeout(ctx, demotionLimit)
	defer cancel()

	for _, id := range r.awaited {
		if !slices.ContainsFunc(noted, func(j notedJob) bool { return j.ID == id }) {
			noted = append(noted, notedJob{id, otherChange})
		}
	}

	for _, job := range noted {
		end, err := r.cluster.AwaitJob(ctx, job.ID)
		if err == nil && !slices.Contains(r.awaited, job.ID) {
			end = r.omitClosed(ctx, end)
		}
		if job.Revocation == "" {
			end.Late = nil
		}
		if err := r.recordEnd(job.ID, cmp.Or(job.Revocation, otherChange), end, err); err != nil && !errors.Is(err, errStillRunning) {
			return err
		}
	}
	return nil
}

const otherChange = "a change of roles or grants"

var errStillRunning = errors.New("the job has not ended")

// recordEnd takes the results of AwaitJob, and records as open what is not in force.
func (r *run) recordEnd(job int64, what string, end JobEnd, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		r.Open = append(r.Open, Issue{Revocation: true, Text: fmt.Sprintf("%s has not ended, and continues: rolekey job watch %d", what, job)})
		return errStillRunning
	}
	r.addTasks(job, end)
	if late := selectOnline(r, end.Late); len(late) > 0 {
		r.Open = append(r.Open, Issue{
			Revocation: true,
			Text:       fmt.Sprintf("%s is not yet in force on %s: rolekey job info %d", what, strings.Join(late, ", "), job),
		})
	}
	return err
}

// selectOnline omits the nodes that Ganeti has set offline or removed. Nobody expects them to answer.
func selectOnline[T ~string](r *run, nodes []T) (names []string) {
	for _, node := range nodes {
		name := cluster.Name(node)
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
