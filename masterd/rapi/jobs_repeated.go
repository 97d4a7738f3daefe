package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// findSubmittedJob returns the ID of the job that an earlier attempt of the request r submitted. It
// returns 0 if r is not marked as a retry or there is no such job. Only the caller's own jobs are
// considered.
func (a *api) findSubmittedJob(r *http.Request) (int64, error) {
	if r.Header.Get(wire.RepeatedHeader) == "" {
		return 0, nil
	}

	cluster.MarkUnsure(r.Context()) // until the outcome of the earlier attempt is known
	id, err := a.b.Submitted(r.Context(), nameActor(r), requestID(r))
	if id == 0 && err == nil {
		cluster.ClearUnsure(r.Context())
	}
	return id, err
}
