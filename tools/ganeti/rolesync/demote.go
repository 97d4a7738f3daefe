package rolesync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
)

// retryDemotions makes a new plan and retries the refused demotions, which the given issues describe.
// If the demotions would still fail for lack of a majority, it returns the same issues without trying.
func (r *run) retryDemotions(ctx context.Context, earlier []Issue) (refused []Issue, err error) {
	if err := r.replan(ctx); err != nil {
		return nil, err
	}
	if !r.plan.KeepsMaster && len(r.predictRefusals()) == len(earlier) {
		return earlier, nil
	}
	return r.runDemotions(ctx, false)
}

// predictRefusals checks whether all planned demotions are bound to fail because too few voters are
// working. If so, it returns an issue for each of them. It returns nil if at least one demotion may
// succeed.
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
			" back, or set nodes offline that will not come back: "+textform.FormatGanetiOfflineCommand("NODE")))
	}
	return refused
}

// runDemotions performs the planned demotions, and returns an issue for each one that is refused. If
// Rolekey's master is to be demoted, it first transfers leadership to another node. If isRepeated is
// set, it does not submit the jobs when all of them are expected to fail.
func (r *run) runDemotions(ctx context.Context, isRepeated bool) (refused []Issue, err error) {
	if r.plan.KeepsMaster && len(r.Promoted) > 0 {
		// Plan again, since a node that was just promoted may be the best choice for the new master.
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

// moveMaster tries to transfer Rolekey's leadership to each node in r.plan.Successors until one takes
// over.
//
// It returns a failure message even after a success, because the old master may be elected again. The
// caller shows the message only if the master afterwards is still a node that must be demoted.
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

// demoteNodes demotes the nodes in r.plan.Demote, and returns an issue for each refusal. It submits all
// jobs before it waits for any, so that the master completes them even if this process is killed.
func (r *run) demoteNodes(ctx context.Context) (refused []Issue, err error) {
	err = callWithin(ctx, demotionLimit, func(ctx context.Context) error {
		jobs := make([]syncJob, len(r.plan.Demote))
		for i, node := range r.plan.Demote {
			if jobs[i], err = r.submitRole(ctx, demotionJob, node); isUnreached(err) {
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

func (r *run) awaitDemotions(ctx context.Context, jobs []syncJob) (refused []Issue, err error) {
	for i, node := range r.plan.Demote {
		if jobs[i].ID == 0 {
			continue
		}

		switch end, err := r.awaitJob(ctx, jobs[i], false); {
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

// awaitOtherJobs waits for jobs that this sync has not submitted itself: the job that revokes the
// grants of removed nodes, and jobs left by a sync that was killed. Failures of these jobs are not
// reported, because this sync has already acted on any remaining difference from Ganeti.
//
// If this sync is Ganeti's hook for a node, other syncs may have saved jobs for the hook in
// r.unreported. awaitOtherJobs also reads the results of those jobs.
func (r *run) awaitOtherJobs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, demotionLimit)
	defer cancel()

	for _, job := range r.listOtherJobs() {
		isPast := !slices.Contains(r.awaited, job.ID)
		switch _, err := r.awaitJob(ctx, job, isPast); {
		case err == nil || errors.Is(err, errStillRunning):
		case isPast && cluster.CodeOf(err) == cluster.CodeNotFound: // the job was archived, or lost in a restore from a backup
			r.unreported.removeNote(job)
		default:
			return err
		}
	}
	return nil
}

// listOtherJobs returns the jobs that awaitOtherJobs must wait for, without duplicates.
func (r *run) listOtherJobs() (jobs []syncJob) {
	noted := r.unreported.listJobs()
	for _, job := range noted {
		if r.target.ownsJob(r.cfg, job) && !slices.Contains(r.submitted, job) {
			jobs = append(jobs, job)
		}
	}

	for _, id := range r.awaited {
		hasID := func(job syncJob) bool { return job.ID == id }
		switch i := slices.IndexFunc(noted, hasID); {
		case slices.ContainsFunc(jobs, hasID):
		case i >= 0:
			jobs = append(jobs, noted[i])
		default:
			jobs = append(jobs, syncJob{ID: id})
		}
	}
	return jobs
}

var errStillRunning = errors.New("the job has not ended")

// awaitJob waits for job to finish, and appends its result to r.ended for the final report. If ctx
// times out first, it adds an issue to r.Open and returns errStillRunning.
func (r *run) awaitJob(ctx context.Context, job syncJob, isPast bool) (JobEnd, error) {
	await := r.cluster.AwaitJob
	if isPast {
		await = r.cluster.AwaitPastJob
	}

	end, err := await(ctx, job.ID)
	if errors.Is(err, context.DeadlineExceeded) {
		text := fmt.Sprintf("%s has not ended, and continues: %s", job.describeRevocation(), r.formatJobCommand("watch", job.ID))
		r.Open = append(r.Open, Issue{Revocation: true, Text: text})
		return end, errStillRunning
	}

	if err == nil {
		r.ended = append(r.ended, endedJob{job, end, isPast})
	}
	return end, err
}

// selectOnline returns the names in nodes, sorted and without duplicates. It omits nodes that Ganeti
// has set offline or removed, since these are not expected to answer.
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
