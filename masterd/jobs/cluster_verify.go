package jobs

import (
	"context"
	"encoding/json"
	"errors"

	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// errInterrupted is the error for a verification that was interrupted by a change of master. The new
// master does not restart the verification. Verifying puts load on all nodes. That load may have caused
// the change of master, and could cause another one.
var errInterrupted = errors.New("the master changed while it verified the cluster, and the new one does not repeat that automatically; " +
	"nothing was changed: run the command again")

// These values of Job.Data tell a new master whether an interrupted verification had started its
// repairs. If it had, the job is treated as a change that must be finished: the new master verifies
// again and repairs what is left.
var (
	noteReading   = json.RawMessage(`{"repairing":false}`)
	noteRepairing = json.RawMessage(`{"repairing":true}`)
)

func verifyCluster(ctx context.Context, r *engine.Run, op wire.Verify) (json.RawMessage, error) {
	if r.Job.OpStatus[r.Index] == state.JobRunning && string(r.Job.Data) != string(noteRepairing) {
		return nil, errInterrupted
	}

	// Verifying takes time and commits nothing, so record now that the job is running.
	r.Update.Status, r.Update.Data = state.JobRunning, noteReading
	if err := r.FlushLog(ctx); err != nil {
		return nil, err
	}

	report, err := r.Master.Verify(ctx, r.Body(), r.Log)
	if err != nil {
		return nil, err
	}

	ok := report.OK()
	found := finding.List{}
	for _, f := range report.Findings {
		found = append(found, f.Stored)
	}
	found = append(found, report.Notices...)
	open := listOpen(report.Findings)

	if op.Repair && len(report.Findings) > 0 {
		if !r.DryRun {
			r.Update.Data = noteRepairing
		}
		left, err := repairFindings(ctx, r, op, &report)
		if err != nil {
			return nil, err
		}
		ok, found, open = left.isOK, left.findings, left.open
	}

	if report.Coverage.Open, err = state.MergeOpenFindings(report.Kept, open); err != nil {
		return nil, err
	}

	r.RecordFindings(found)
	r.Update.Coverage = &report.Coverage
	if err := r.Update.SetRemaining(report.Remaining, r.State().FeatureLevel); err != nil {
		return nil, err
	}
	return json.Marshal(ok)
}

func listOpen(findings []*verify.Finding) (open state.OpenFindings) {
	for _, f := range findings {
		open = append(open, f.Open...)
	}
	return open
}
