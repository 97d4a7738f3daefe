package rapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func (a *api) listUsers(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	list := []wire.User{}
	for _, u := range s.RAPI.Users {
		list = append(list, wire.User{Name: u.Name, Permission: u.Permission, Changed: u.Changed, Suspended: s.IsSuspended(state.ReturnedPassword, u.Name)})
	}
	return list, nil
}

func (a *api) setUser(r *http.Request) (any, error) {
	var body wire.UserSet
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	name := mux.Vars(r)["name"]
	if err := CheckHash(cluster.NewSecret(body.Hash)); err != nil && len(body.Hash) > 0 {
		return nil, badRequest(err.Error())
	}

	c, err := directops.PlanUser(s, name, body)
	if err != nil {
		return nil, err
	}
	return a.changeLogin(r, state.FormatUserActor(name), c)
}

func (a *api) removeUser(r *http.Request) (any, error) {
	name := mux.Vars(r)["name"]
	return a.changeLogin(r, state.FormatUserActor(name), ops.UserRemove.MakeCommand(state.RAPIUserChange{Name: name}))
}

// changeLogin commits c, a change of an API user or an administrator's certificate, without a job.
// subject is the actor name of that user or certificate. If the change lowers the subject's permission,
// changeLogin cancels the subject's waiting jobs and returns their IDs.
func (a *api) changeLogin(r *http.Request, subject string, c ops.Command) (any, error) {
	before, err := a.b.State()
	if err != nil {
		return nil, err
	}

	if err := a.commitCommand(r, c); err != nil {
		return nil, err
	}

	after, err := a.b.State()
	if had := before.LookUpPermission(subject); err != nil || had == "" || after.LookUpPermission(subject).Allows(had) {
		// Report success even if the state could not be read. The change is committed, and the master
		// checks the submitter of each job in any case.
		return nil, nil
	}

	if ids := a.cancelJobs(r, after.ListWaitingJobs(subject)); len(ids) > 0 {
		return wire.CanceledJobs{IDs: ids}, nil
	}
	return nil, nil
}
