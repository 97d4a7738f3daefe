package rapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// onlyLocal refuses, over the network, changes of who may use the API. With them, a user
// of the API could keep access that was withdrawn.
func onlyLocal(r *http.Request) error {
	if callerOf(r).Local {
		return nil
	}
	return cluster.Errorf(cluster.CodeForbidden, "users, administrators and the certificate of the remote API are not changed over the remote API").
		WithHint("on the master, as root: gnt-cluster rapi-user, gnt-cluster admin, gnt-cluster renew-crypto --rapi-certificate")
}

// change commits a change without a job. A dry run only checks it.
func (a *api) change(r *http.Request, kind string, body any) error {
	if err := onlyLocal(r); err != nil {
		return err
	}
	if err := a.b.Ready(); err != nil {
		return err
	}
	if err := a.needs(state.LevelRAPI); err != nil {
		return err
	}
	if !flag(r, flagDryRun) {
		return a.outOfOffice(a.b.Change(r.Context(), kind, body, actor(r), requestID(r)))
	}
	s, err := a.b.State()
	if err == nil {
		_, err = afterChange(s, kind, body, a.now())
	}
	return err
}

func (a *api) users(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	list := []wire.User{}
	for _, u := range s.RAPI.Users {
		list = append(list, wire.User{Name: u.Name, Permission: u.Permission, Changed: u.Changed})
	}
	return list, nil
}

func (a *api) setUser(r *http.Request) (any, error) {
	var body wire.UserSet
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	name := mux.Vars(r)["name"]
	hash := cluster.NewSecret(body.Hash)
	if len(body.Hash) == 0 {
		u := s.RAPI.User(name)
		if u == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "there is no user %.64s of the remote API", name)
		}
		hash = u.Hash
	} else if err := CheckHash(hash); err != nil {
		return nil, badRequest(err.Error())
	}
	return nil, a.change(r, state.KindRAPIUser, state.RAPIUserChange{Name: name, Permission: body.Permission, Hash: hash})
}

func (a *api) removeUser(r *http.Request) (any, error) {
	return nil, a.change(r, state.KindRAPIUser, state.RAPIUserChange{Name: mux.Vars(r)["name"]})
}
