package rolesync

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

// endedJob is a job with its result.
type endedJob struct {
	syncJob
	JobEnd
	// isPast is set if the job finished before this sync began. Nodes that had not applied its change
	// at that time may have done so since.
	isPast bool
}

// reportJobs adds the unresolved problems of finished jobs to the sync's result. Their warnings go to
// r.Tasks, and revocations that some online nodes have not yet applied go to r.Open.
func (r *run) reportJobs(jobs []endedJob) {
	for _, job := range jobs {
		if job.Unread != nil {
			r.addTask("the warnings of a job are not known; to see them: " + r.formatJobCommand("info", job.ID))
		}
		r.addTasks(r.selectTasks(job.Findings, job.Late))

		if late := selectOnline(r, job.Late); len(late) > 0 && job.Kind != promotionJob {
			r.Open = append(r.Open, Issue{
				Revocation: true,
				Text:       fmt.Sprintf("%s is not yet in force on %s: %s", job.describeRevocation(), strings.Join(late, ", "), r.formatJobCommand("info", job.ID)),
			})
		}
	}
}

// reportTarget is used instead of reportJobs when the sync runs as Ganeti's hook for one node,
// r.target. Revocations of other nodes are normally left to the hooks for those nodes (see
// takeTargetJobs). To find out where the target's revoked keys may still work, reportTarget asks the
// master rather than relying on the jobs' results.
func (r *run) reportTarget(ctx context.Context) {
	jobs, others := r.takeTargetJobs()
	r.reportJobs(others)
	if !r.target.mayHaveLostRole(r.cfg) {
		r.reportJobs(jobs)
		return
	}

	var list remaining.List
	err := callWithin(ctx, shortCallLimit, func(ctx context.Context) (err error) {
		list, err = r.cluster.ListRemaining(ctx)
		return err
	})
	if err != nil {
		r.reportJobs(jobs)
		r.addTask(fmt.Sprintf("the remaining access of %s is not known: %s; to see it: %s",
			r.target.Name, Describe(err), FormatCommand(r.cfg, r.view, "rolekey cluster remaining")))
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

// takeTargetJobs selects the finished jobs that Ganeti's hook for the node r.target must report. The
// first result holds the target's jobs, which are also deleted from r.unreported.
//
// The second result holds jobs about other nodes, if there may be no later hook to report them. That
// applies to promotions. It also applies to revocations that were already due before this sync, such as
// a demotion that lacked a majority.
func (r *run) takeTargetJobs() (own, others []endedJob) {
	for _, job := range r.ended {
		isOwn := r.target.ownsJob(r.cfg, job.syncJob)
		if isOwn {
			r.unreported.removeNote(job.syncJob)
		}

		isPromotion := job.Kind == promotionJob
		wasOverdue := slices.Contains(r.submitted, job.syncJob) && r.before.FindRecord(job.Node).Role != cluster.GanetiCandidate
		switch {
		case job.Node == "": // the job's node is unknown, so it may concern any node
			others = append(others, job)
		case isPromotion != isCandidate(r.cfg, job.Node): // Ganeti has since reversed this change, so skip the job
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

// concernsTarget reports whether e belongs in the report about the node r.target. The entry e describes
// a revoked credential that may still work.
//
// An entry about the target's own credential is always included. Two more kinds are included if one of
// the given jobs warns with the same code: entries about a shared credential, and entries about
// access that remains on the target, for example to its disk.
func (r *run) concernsTarget(e remaining.Entry, jobs []endedJob) bool {
	if e.Holder == (remaining.Holder{Kind: remaining.Node, Name: string(r.target.Name)}) {
		return true
	}

	isShared := e.Holder.Kind != remaining.Node && e.Holder.Kind != remaining.Person
	namesReason := func(job endedJob) bool {
		return job.Findings.SelectCode(e.AsFinding().Code).FindWorst() != finding.OK
	}
	return (isShared || e.Node == r.target.Name) && slices.ContainsFunc(jobs, namesReason)
}

// hasCaughtUp reports whether the node answers the master and has applied all revocations. It judges
// the latter by the given list of remaining access, ignoring informational entries.
func (r *run) hasCaughtUp(node cluster.Name, list remaining.List) bool {
	isOpen := func(e remaining.Entry) bool { return e.Node == node && e.Severity.IsPending() }
	return r.view.FindMember(node).Reachable && !slices.ContainsFunc(list.OmitReason(remaining.UsedAfterRevocation), isOpen)
}

// listAccessTasks takes a list of revoked access that may still work. It converts the entries that need
// the administrator's attention into findings, one for each cause.
//
// The parameter late lists nodes that have not applied the change. The caller has already reported
// these nodes, so they are not reported again as unreachable.
func (r *run) listAccessTasks(list remaining.List, late []cluster.Name) (tasks finding.List) {
	for _, e := range list {
		if e.Detail == string(e.Reason) {
			// The master redacts e.Detail by replacing it with e.Reason. Drop this placeholder; the
			// entry's remedy explains how to read the real detail.
			e.Detail = ""
		}

		switch e.Reason {
		case remaining.Unknown:
			// Skip: a node's missing report is no evidence of access. Jobs omit these entries, too.
		case remaining.DemotionIgnored, remaining.KnownSharedKey:
			// Skip: these are already reported, by the message about the refused demotion or by the
			// job's own finding.
		case remaining.RemovedMachine:
			// A removed machine may still accept revoked keys. Skip the two routine cases: the access
			// expires by itself, or the machine used to be the node that this hook is about.
			if e.IsLasting() && e.Node != r.target.Name {
				tasks = append(tasks, e.AsFinding())
			}
		default:
			tasks = append(tasks, r.selectTasks(finding.List{e.AsFinding()}, late)...)
		}
	}
	return tasks.GroupByCause()
}
