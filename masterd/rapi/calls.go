package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// An ops.Call is a write that needs no job. Each function in this file carries out one such call
// through the matching method of the Backend. runCall has already checked the request, and passes in
// the state that it used for the check.

func (a *api) commitDrain(r *http.Request, _ *state.State, q wire.Queue) (any, error) {
	return nil, a.explainLostLeadership(r, a.b.DrainQueue(r.Context(), q.Drained, nameActor(r), requestID(r)))
}

// commitCancellation requests the cancellation of job id. The job must exist in s, the state against
// which the request was checked. Otherwise a caller could pass the next unused ID, and so cancel a
// revocation that is submitted after the check.
func (a *api) commitCancellation(r *http.Request, s *state.State, id int64) (any, error) {
	if s.Jobs[id] == nil {
		return a.answerCancellation(r, id, cluster.Errorf(cluster.CodeNotFound, "Job %d not found", id))
	}
	return a.answerCancellation(r, id, a.b.Cancel(r.Context(), id, nameActor(r), requestID(r)))
}

// cancelJobs cancels the jobs in list concurrently, and returns the IDs of those for which the
// cancellation was accepted.
func (a *api) cancelJobs(r *http.Request, list []*state.Job) (ids []int64) {
	errs := task.Map(list, task.Unlimited, func(j *state.Job) error { return a.b.Cancel(r.Context(), j.ID, nameActor(r), requestID(r)) })
	for i, err := range errs {
		if err == nil {
			ids = append(ids, list[i].ID)
		}
	}
	return ids
}

func (a *api) commitArchive(r *http.Request, s *state.State, req wire.Archive) (any, error) {
	out := ops.PlanArchive(s, req, !getCaller(r).Local, a.now())
	if len(out.Archived) == 0 {
		return out, nil
	}
	return out, a.explainLostLeadership(r, a.b.Archive(r.Context(), out.Archived, nameActor(r), requestID(r)))
}

func (a *api) commitJoinToken(r *http.Request, s *state.State, req wire.Admit) (any, error) {
	plan := ops.PlanJoinToken(s, req)
	res, err := a.b.Admit(r.Context(), AdmitSpec{
		Name:        plan.Name,
		Addresses:   plan.Addresses,
		TTL:         plan.TTL,
		Node:        plan.Node,
		Tags:        plan.Tags,
		NodeOptions: plan.NodeOptions,
		Actor:       nameActor(r),
		Request:     requestID(r),
		Remote:      !getCaller(r).Local,
	})
	if err != nil {
		return nil, a.explainLostLeadership(r, err)
	}

	return wire.Admitted{
		Token:     res.Token.Encode(),
		JoinToken: joinTokenObject(res.Record),
		Outlook:   predictVoters(s, req),
		WasScoped: s.IsMarked(req.Name),
	}, nil
}

func (a *api) commitJoinTokenRevocation(r *http.Request, _ *state.State, id cluster.UUID) (any, error) {
	return nil, a.explainLostLeadership(r, a.b.RevokeJoinToken(r.Context(), id, nameActor(r), requestID(r)))
}

func (a *api) handOverMaster(r *http.Request, _ *state.State, req wire.Failover) (any, error) {
	done, err := a.b.Failover(r.Context(), req.To, describeCaller(r, requestID(r)))
	if err != nil {
		return nil, err
	}
	return wire.FailoverDone{
		Master:     done.Master,
		Previous:   done.Previous,
		MapEpoch:   done.Version.Epoch,
		MapVersion: done.Version.Version,
		Steps:      append([]string{}, done.Steps...),
	}, nil
}
