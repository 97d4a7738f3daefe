package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// findSubmittedJob returns the job that this request submitted when it was sent before, or 0 if
// there is none. A caller finds only jobs of its own.
func (a *api) findSubmittedJob(r *http.Request) (int64, error) {
	if r.Header.Get(wire.RepeatedHeader) == "" {
		return 0, nil
	}
	b, ok := a.b.(Rememberer)
	if !ok {
		return 0, cluster.Errorf(cluster.CodeConflict, "it is not known whether this request has submitted a job").WithHint("gnt-job list shows it")
	}
	return b.Submitted(r.Context(), nameActor(r), requestID(r))
}
