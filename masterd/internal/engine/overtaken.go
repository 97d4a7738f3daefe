package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// A revocation cancels the waiting jobs that would undo it, and those of a person who loses
// the permission for them. It does so before its commit, so that no later master runs them,
// and again at its end, because it may have had nothing to commit.

// cancellation is a waiting job that a revocation cancels.
type cancellation struct {
	job    *state.Job
	reason string
}

// planCancellations returns the jobs that a revocation by root cancels.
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

// listLowered returns the people whose permission an operation lowers or takes away.
func listLowered(s *state.State, op opcode.Request) []string {
	had := s.LookUpPermission(state.FormatCertificateActor(op.Name))
	if op.IsAboutPerson() && op.Certificate != nil && had != "" && !cluster.Permission(op.Certificate.Permission).Allows(had) {
		return []string{op.Name}
	}
	return op.ListRemovedPeople()
}

// mayUndo reports whether a job could give a node back what a revocation takes. A name that no
// node has at present may become this node's.
func mayUndo(s *state.State, j *state.Job, revocation opcode.Request) bool {
	revoked := s.Find(revocation.NodeRef())
	return revoked != nil && j.HasOp(func(op opcode.Request) bool {
		n := s.Find(op.NodeRef())
		return op.NodeRef() != "" && !op.DryRun && op.MayUndo(revocation) && (n == nil || n.UUID == revoked.UUID)
	})
}

// CancelOvertaken cancels and names the jobs that must not run after this one. It names them
// first, so that a change of master loses no name.
func (r *Run) CancelOvertaken(ctx context.Context) error {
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

// cancelAll cancels jobs at the same time, so that a full queue does not delay the revocation.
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

// ListCanceled returns the IDs of the jobs that this one has canceled, or would in a dry run. It
// reads them from the state, because an earlier master may have canceled them.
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

// checkSubmitter cancels a job of the remote API whose user or certificate may not change
// anything any more. Its request may have been under way during the removal.
func (r *Run) checkSubmitter() error {
	j := r.Job
	if !state.IsRemoteActor(j.Actor) || j.HasCommitted() || !r.IsRemoteJob() ||
		r.State().LookUpPermission(j.Actor).Allows(cluster.PermissionWrite) {
		return nil
	}
	r.ReportWarning("submitter-revoked", nil, "This job is canceled, because its submitter has lost the permission for it")
	return ErrCanceled
}
