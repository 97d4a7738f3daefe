package rapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

func (a *api) listAdmissions(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	list := []wire.Admission{}
	for _, rec := range s.LiveAdmissions(a.now()) {
		list = append(list, admissionObject(rec))
	}
	return list, nil
}

func (a *api) createAdmission(r *http.Request) (any, error) {
	return decodeCall(a, r, ops.AdmissionCreate, a.commitAdmission)
}

// readdNode queues the job that prepares a node to be added again, by revoking its role.
func (a *api) readdNode(r *http.Request) (any, error) {
	var req ops.NodeRequest
	return submitNodeJob(a, r, ops.NodeReadd, &req, &req)
}

func (a *api) revokeAdmission(r *http.Request) (any, error) {
	id, err := cluster.ParseUUID(mux.Vars(r)["id"])
	if err != nil {
		return nil, errNotFound
	}
	return runCall(a, r, ops.AdmissionRevoke, id, a.commitAdmissionRevocation)
}
