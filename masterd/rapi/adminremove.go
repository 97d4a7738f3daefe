package rapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// removeAdministrator removes all access of a person by the job that removeAccess submits, and
// answers after its commit. Below state.LevelPeople people have only certificates, and there is no
// such job.
func (a *api) removeAdministrator(r *http.Request) (any, error) {
	before, err := a.b.State()
	if err != nil {
		return nil, err
	}

	req := ops.AdminRequest{Name: mux.Vars(r)["name"], Remove: true, Force: hasFlag(r, flagForce)}
	if before.FeatureLevel < state.LevelPeople {
		return a.changeLogin(r, state.FormatCertificateActor(req.Name), ops.AdminCertRemove.MakeCommand(state.RAPIAdminChange{Name: req.Name}))
	}

	if before, err = a.guardWrite(r, ops.ClusterAdmin.Info); err != nil {
		return nil, err
	}
	if err := directops.CheckAdminRemoval(before, req, a.now()); err != nil || hasFlag(r, flagDryRun) {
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

// awaitRemoval returns the state in which a job has removed a person.
func (a *api) awaitRemoval(ctx context.Context, job int64, name string) (*state.State, error) {
	look := time.NewTicker(checkQuorum)
	defer look.Stop()
	for {
		changed := a.b.Watch() // before State, so that no change is missed
		s, err := a.b.State()
		if err != nil {
			return nil, cluster.Errorf(cluster.CodeNoQuorum, "job %d may still remove %s: %s", job, name, readMessage(err)).
				WithHint("when the cluster has a master again, see gnt-job info %d there", job)
		}
		if done, err := judgeRemoval(s, job, name); done {
			return s, err
		}
		select {
		case <-changed:
		case <-look.C:
			if report := a.findStall(); report != nil {
				return nil, report.RefuseWait(job)
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// judgeRemoval reports whether the person is removed or the job is over. The error says that the
// person stays.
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

// describeRemoval names the person's jobs that are canceled, and the certificates that are revoked.
// It returns nil if there are none.
func (a *api) describeRemoval(r *http.Request, before, after *state.State, job int64, name string) *wire.CanceledJobs {
	subject := state.FormatCertificateActor(name)
	out := wire.CanceledJobs{IDs: append([]int64{}, a.cancelJobs(r, after.ListWaitingJobs(subject))...)}
	for _, waiting := range before.ListWaitingJobs(subject) {
		if j := after.Jobs[waiting.ID]; j != nil && (j.Status == state.JobCanceled || j.Status == state.JobCanceling) {
			out.IDs = append(out.IDs, j.ID)
		}
	}
	slices.Sort(out.IDs)
	if warnings := directops.WarnOfRevokedPeople(before, after); len(warnings) > 0 {
		out.Revoked = &wire.PeopleRevoked{Warnings: warnings, Job: job}
	}
	if len(out.IDs) == 0 && out.Revoked == nil {
		return nil
	}
	return &out
}
