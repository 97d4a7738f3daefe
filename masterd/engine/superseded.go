package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// A revocation by root on the master runs ahead of other users' jobs. If it revokes a node's access, it
// cancels the earlier jobs that are still waiting and could restore that access. If it lowers or removes
// a person's permission, it cancels that person's waiting jobs.
//
// The jobs are canceled before the revocation is committed, so that no later master runs them. A
// revocation may have nothing to commit, so the cancellation is repeated at the end.

// cancellation is a waiting job that a revocation cancels.
type cancellation struct {
	job    *state.Job
	reason string
}

// planCancellations returns the waiting jobs that the given job must cancel. Only a revocation
// submitted by root on the master cancels other jobs; for any other job the result is nil.
func planCancellations(s *state.State, revocation *state.Job) (list []cancellation) {
	if !revocation.IsRootRevocation() {
		return nil
	}

	for _, op := range state.ParseRequests(revocation.Ops) {
		for _, name := range listLowered(s, op) {
			for _, j := range s.ListWaitingJobs(state.FormatCertificateActor(name)) {
				list = append(list, cancellation{j, "it was submitted with the certificate of " + name})
			}
		}

		for j := range s.ActiveJobs() {
			if j.ID < revocation.ID && !j.HasCommitted() && !IsCancelPending(j) && !j.IsRootChange() && mayUndo(s, j, op) {
				list = append(list, cancellation{j, "it was submitted earlier, and could undo this change"})
			}
		}
	}
	return list
}

// listLowered returns the people whose remote API permission is lowered or removed by the given
// request.
func listLowered(s *state.State, op opcode.Request) []string {
	had := s.LookUpPermission(state.FormatCertificateActor(op.Name))
	if op.IsAboutPerson() && op.Certificate != nil && had != "" && !cluster.Permission(op.Certificate.Permission).Allows(had) {
		return []string{op.Name}
	}
	return op.ListRemovedPeople()
}

// mayUndo reports whether job j could undo the given revocation of a node's access. An unknown node
// name in j is assumed to mean the revoked node, because that node could be renamed before j runs.
func mayUndo(s *state.State, j *state.Job, revocation opcode.Request) bool {
	revoked := s.Find(revocation.NodeRef())
	return revoked != nil && j.HasOp(func(op opcode.Request) bool {
		n := s.Find(op.NodeRef())
		return op.NodeRef() != "" && !op.DryRun && op.MayUndo(revocation) && (n == nil || n.UUID == revoked.UUID)
	})
}

// CancelSuperseded cancels the waiting jobs that must not run after this revocation, and reports each in
// a warning. It commits the warnings before it cancels the jobs, so that a change of master cannot
// leave a cancellation unreported.
func (r *Run) CancelSuperseded(ctx context.Context) error {
	list := planCancellations(r.State(), r.Job)
	for _, c := range list {
		job := fmt.Sprintf("job %d, %s: %s", c.job.ID, strings.Join(c.job.Summary, ", "), c.reason)
		if r.DryRun {
			r.LogOnce(" - INFO: Dry run: would cancel " + job)
		} else {
			r.ReportWarning("job-canceled", nil, "Canceled "+job)
		}
	}

	if len(list) == 0 || r.DryRun {
		return nil
	}

	if err := r.FlushLog(ctx); err != nil {
		return err
	}
	return r.cancelAll(ctx, list)
}

// cancelAll cancels the listed jobs concurrently, so that a full queue does not delay the revocation.
func (r *Run) cancelAll(ctx context.Context, list []cancellation) error {
	line := state.LogLine{Text: textform.FormatCanceledBy(r.Job.ID)}
	errs := task.Map(list, task.Unlimited, func(c cancellation) error {
		u := state.JobUpdate{ID: c.job.ID, Status: state.JobCanceled, Log: []state.LogLine{line}}
		if _, err := r.Change(ctx, state.KindJobUpdate, u); !isTooLate(err) {
			return err
		}
		return nil
	})
	return errors.Join(errs...)
}

// ListCanceled returns the IDs of the jobs that this job has canceled or, in a dry run, would cancel.
// It reads them from the state, because an earlier master may have canceled them.
func (r *Run) ListCanceled() (texts []string) {
	s := r.State()
	var ids []int64
	if r.DryRun {
		for _, c := range planCancellations(s, r.Job) {
			ids = append(ids, c.job.ID)
		}
	}

	line := textform.FormatCanceledBy(r.Job.ID)
	isLine := func(e state.LogEntry) bool { return e.Text == line }
	for id, j := range s.Jobs {
		if j.Status == state.JobCanceled && slices.ContainsFunc(slices.Concat(j.Log...), isLine) {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		texts = append(texts, strconv.FormatInt(id, 10))
	}
	return texts
}

// checkSubmitter returns ErrCanceled for an uncommitted remote API job whose submitter has lost write
// permission. Such a job can exist if the submitter has expired, has ended with a person's access, or was
// being removed while the request was in flight.
func (r *Run) checkSubmitter() error {
	j := r.Job
	if !state.IsRemoteActor(j.Actor) || j.HasCommitted() || !r.IsRemoteJob() || r.State().MayWrite(j.Actor, r.Now()) {
		return nil
	}
	r.ReportWarning("submitter-revoked", nil, "This job is canceled, because its submitter has lost the permission for it")
	return ErrCanceled
}
