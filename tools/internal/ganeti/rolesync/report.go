package rolesync

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
)

// endedJob is a job with its result.
type endedJob struct {
	syncJob
	JobEnd
	isPast bool // the job had ended before this run began, so nodes may have caught up since
}

// reportJobs records what the jobs left open when they ended.
func (r *run) reportJobs(jobs []endedJob) {
	for _, job := range jobs {
		if job.Unread != nil {
			r.addTask(fmt.Sprintf("the warnings of a job are not known; to see them: rolekey job info %d", job.ID))
		}
		r.addTasks(r.selectTasks(job.Findings, job.Late))

		if late := selectOnline(r, job.Late); len(late) > 0 && job.Kind != promotionJob {
			r.Open = append(r.Open, Issue{
				Revocation: true,
				Text:       fmt.Sprintf("%s is not yet in force on %s: rolekey job info %d", job.describeRevocation(), strings.Join(late, ", "), job.ID),
			})
		}
	}
}

// reportTarget is reportJobs for a node hook. It leaves the revocations of other nodes to their hooks,
// and takes the remaining access from the master's present list instead of the jobs.
func (r *run) reportTarget(ctx context.Context) {
	jobs, others := r.takeTargetJobs()
	r.reportJobs(others)
	if !r.target.mayHaveLostRole(r.cfg) {
		r.reportJobs(jobs)
		return
	}

	var list remaining.List
	err := callWithin(ctx, lostLimit, func(ctx context.Context) (err error) {
		list, err = r.cluster.ListRemaining(ctx)
		return err
	})
	if err != nil {
		r.reportJobs(jobs)
		r.addTask(fmt.Sprintf("the remaining access of %s is not known: %s; to see it: rolekey cluster remaining --on-master", r.target.Name, Describe(err)))
		return
	}
	list = slices.DeleteFunc(list, func(e remaining.Entry) bool { return !r.concernsTarget(e, jobs) })

	var late []cluster.Name
	for i := range jobs {
		job := &jobs[i]
		job.Findings = slices.DeleteFunc(job.Findings, isRemainingAccess)
		if job.isPast {
			job.Late = slices.DeleteFunc(job.Late, func(node cluster.Name) bool { return r.hasCaughtUp(node, list) })
		}
		if job.Kind != promotionJob {
			late = append(late, job.Late...)
		}
	}

	r.reportJobs(jobs)
	r.addTasks(r.listAccessTasks(list, late))
}

// takeTargetJobs returns the ended jobs of the hook's node, and removes their notes. It also returns
// the other jobs on which no later hook may report: promotions, and revocations that were asked for
// before this run, such as a demotion that lacked a majority.
func (r *run) takeTargetJobs() (own, others []endedJob) {
	for _, job := range r.ended {
		isOwn := r.target.ownsJob(r.cfg, job.syncJob)
		if isOwn {
			r.unreported.removeNote(job.syncJob)
		}

		isPromotion := job.Kind == promotionJob
		wasOverdue := slices.Contains(r.submitted, job.syncJob) && r.before.FindRecord(job.Node).Role != cluster.GanetiCandidate
		switch {
		case job.Node == "": // without a note, it may be about any node
			others = append(others, job)
		case isPromotion != isCandidate(r.cfg, job.Node): // Ganeti has taken the change back
		case isOwn:
			own = append(own, job)
		case isPromotion || wasOverdue:
			others = append(others, job)
		}
	}
	return own, others
}

func isRemainingAccess(f finding.Finding) bool {
	return strings.HasPrefix(string(f.Code), "remaining-")
}

// concernsTarget reports whether an entry is about a credential of the hook's node. An entry about a
// shared credential, or about the node's own disk, counts if one of the jobs has named its reason.
func (r *run) concernsTarget(e remaining.Entry, jobs []endedJob) bool {
	if e.Holder == (remaining.Holder{Kind: remaining.Node, Name: string(r.target.Name)}) {
		return true
	}

	isShared := e.Holder.Kind != remaining.Node && e.Holder.Kind != remaining.Person
	namesReason := func(job endedJob) bool { return len(job.Findings.SelectCode(e.AsFinding().Code)) > 0 }
	return (isShared || e.Node == r.target.Name) && slices.ContainsFunc(jobs, namesReason)
}

// hasCaughtUp reports whether a node answers, and none of the entries is open there.
func (r *run) hasCaughtUp(node cluster.Name, list remaining.List) bool {
	isOpen := func(e remaining.Entry) bool { return e.Node == node && e.Severity != remaining.Listed }
	return r.view.FindMember(node).Reachable && !slices.ContainsFunc(list, isOpen)
}

// listAccessTasks returns one finding for each cause among the entries that need root. The hook has
// already said that the change is not in force on the late nodes.
func (r *run) listAccessTasks(list remaining.List, late []cluster.Name) (tasks finding.List) {
	for _, e := range list {
		if e.Detail == string(e.Reason) { // the master has hidden the detail, and the remedy says how to read it
			e.Detail = ""
		}

		switch e.Reason {
		case remaining.Unknown: // a missing report shows no access, and jobs omit it, too
		case remaining.DemotionIgnored, remaining.KnownSharedKey: // the refusal or the job has its own text
		case remaining.RemovedMachine:
			// What a removed machine accepts until a date is routine. So is the node's own former machine.
			if e.IsLasting() && e.Node != r.target.Name {
				tasks = append(tasks, e.AsFinding())
			}
		default:
			tasks = append(tasks, r.selectTasks(finding.List{e.AsFinding()}, late)...)
		}
	}
	return tasks.GroupByCause()
}
