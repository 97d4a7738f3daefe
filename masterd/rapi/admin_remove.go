package rapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// removeAdministrator removes all access of a person. It submits the same job as removeAccess, but
// responds only after the job has committed the removal.
func (a *api) removeAdministrator(r *http.Request) (any, error) {
	req := ops.AdminRequest{Name: mux.Vars(r)["name"], Remove: true, Force: hasFlag(r, flagForce)}
	before, err := a.guardWrite(r, ops.ClusterAdmin.Info)
	if err != nil {
		return nil, err
	}
	if err := ops.CheckAdminRemoval(before, req, a.now()); err != nil || hasFlag(r, flagDryRun) {
		return nil, err
	}

	job, err := submitJob(a, r, ops.ClusterAdmin, req)
	if err != nil {
		return nil, err
	}

	after, err := a.awaitRemoval(r.Context(), job, req.Name)
	if err != nil {
		return nil, err
	}
	return a.describeRemoval(r, before, after, job, req.Name), nil
}

// awaitRemoval waits until the given job has removed the named person, and returns the resulting state.
// It fails if the job ends without removing the person, or if the cluster cannot make progress.
func (a *api) awaitRemoval(ctx context.Context, job int64, name string) (*state.State, error) {
	look := time.NewTicker(quorumCheckInterval)
	defer look.Stop()

	for {
		changed := a.b.Watch() // call Watch before State, so that no change in between is missed
		s, err := a.b.State()
		if err != nil {
			return nil, cluster.Errorf(cluster.CodeNoQuorum, "job %d may still remove %s: %s", job, name, readMessage(err)).
				WithHint("when the cluster has a master again, see gnt-job info %d there", job)
		}
		if done, err := judgeRemoval(s, job, name); done {
			cluster.ClearUnsure(ctx) // an error of judgeRemoval is final
			return s, err
		}

		select {
		case <-changed:
		case <-look.C:
			if report := a.b.FindStall(); report != nil {
				return nil, report.RefuseWait(job)
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// judgeRemoval reports whether the caller can stop waiting for the given job, because the named person
// has been removed or the job has ended. err is non-nil if the job ended without removing the person.
func judgeRemoval(s *state.State, job int64, name string) (done bool, err error) {
	j := s.Jobs[job]
	why := "it was canceled or archived"
	switch {
	case s.Admin(name) == nil && s.RAPI.AdminNamed(name) == nil, j != nil && j.Status == state.JobSuccess:
		return true, nil
	case j != nil && !j.Status.Ended():
		return false, nil
	case j != nil && j.Error != "":
		why = j.Error
	}
	return true, cluster.Errorf(cluster.CodeConflict, "job %d has not removed %s: %s", job, name, why).WithHint("gnt-job info %d", job)
}

// describeRemoval cancels the removed person's jobs that are still waiting. It returns a response that
// lists the person's canceled jobs and the certificates revoked by the removal, or nil if there are
// neither.
func (a *api) describeRemoval(r *http.Request, before, after *state.State, job int64, name string) *wire.CanceledJobs {
	subject := state.FormatCertificateActor(name)
	out := wire.CanceledJobs{IDs: append([]int64{}, a.cancelJobs(r, after.ListWaitingJobs(subject))...)}
	for _, waiting := range before.ListWaitingJobs(subject) {
		if j := after.Jobs[waiting.ID]; j != nil && (j.Status == state.JobCanceled || j.Status == state.JobCanceling) {
			out.IDs = append(out.IDs, j.ID)
		}
	}
	slices.Sort(out.IDs)

	if warnings := ops.WarnOfRevokedPeople(before, after); len(warnings) > 0 {
		out.Revoked = &wire.PeopleRevoked{Warnings: warnings, Job: job}
	}

	if len(out.IDs) == 0 && out.Revoked == nil {
		return nil
	}
	return &out
}
