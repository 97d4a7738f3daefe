package rapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

func (a *api) listJoinTokens(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	list := []wire.JoinToken{}
	for _, rec := range s.LiveJoinTokens(a.now()) {
		list = append(list, joinTokenObject(rec))
	}
	return list, nil
}

func (a *api) createJoinToken(r *http.Request) (any, error) {
	return decodeCall(a, r, ops.JoinTokenCreate, a.commitJoinToken)
}

// readdNode queues the job that prepares a node to be added again, by revoking its role.
func (a *api) readdNode(r *http.Request) (any, error) {
	var req ops.NodeRequest
	return submitNodeJob(a, r, ops.NodeReadd, &req, &req)
}

func (a *api) revokeJoinToken(r *http.Request) (any, error) {
	id, err := cluster.ParseUUID(mux.Vars(r)["id"])
	if err != nil {
		return nil, errNotFound
	}
	return runCall(a, r, ops.JoinTokenRevoke, id, a.commitJoinTokenRevocation)
}
