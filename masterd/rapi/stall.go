package rapi

import (
	"errors"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/redact"
	"rolekey/masterd/stall"
)

// checkJobCanRun returns an error if the cluster cannot run jobs. The caller should then stop waiting
// for the given job, which may still run later.
func (a *api) checkJobCanRun(r *http.Request, job int64) error {
	if report := a.b.FindStall(); report != nil {
		cluster.MarkUnsure(r.Context())
		return report.RefuseWait(job)
	}

	// Keep waiting during a short election, but not during a long one. The type of the error tells them
	// apart: checkLeadership returns a DetailedError once there has been no master for a long time,
	// even if elections are still going on.
	err := a.checkLeadership(r)
	isElectionOverdue := cluster.CodeOf(err) == cluster.CodeUnavailable && errors.As(err, new(*redact.DetailedError))
	if isElectionOverdue || errors.Is(err, &cluster.Error{Code: cluster.CodeNoQuorum}) {
		cluster.MarkUnsure(r.Context())
		return stall.NameWaitingJob(err, job)
	}
	return nil
}
