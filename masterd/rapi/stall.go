package rapi

import (
	"errors"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/internal/rapibackend"
	"rolekey/masterd/internal/redact"
	"rolekey/masterd/internal/stall"
	"rolekey/masterd/internal/voterclocks"
)

// findStall returns nil unless the backend knows that changes have stopped.
func (a *api) findStall() *stall.Report {
	if b, ok := a.b.(rapibackend.StallFinder); ok {
		return b.FindStall()
	}
	return nil
}

// checkJobCanRun returns why it is useless to wait any longer for a job, or nil.
func (a *api) checkJobCanRun(r *http.Request, job int64) error {
	if report := a.findStall(); report != nil {
		return report.RefuseWait(job)
	}

	// A refusal has details once there has been no master for long, even if elections go on.
	err := a.checkOffice(r)
	isElectionOverdue := cluster.CodeOf(err) == cluster.CodeUnavailable && errors.As(err, new(*redact.DetailedError))
	if isElectionOverdue || errors.Is(err, &cluster.Error{Code: cluster.CodeNoQuorum}) {
		return voterclocks.NameWaitingJob(err, job)
	}
	return nil
}
