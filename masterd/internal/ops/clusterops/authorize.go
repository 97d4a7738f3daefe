package clusterops

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/fault"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
)

// A node acknowledges a switch to --ssh-authorize=command before a slow trial has ended. The job
// waits for the result, unless another job is waiting.
const (
	trialLimit = 15 * time.Second
	trialPause = 500 * time.Millisecond
)

// checkAuthorizeCommand names the nodes whose sshd does not ask noded, if an operation has ordered that.
func checkAuthorizeCommand(ctx context.Context, r *engine.Run) {
	op, err := ops.ClusterSetParams.Decode(r.Body())
	if r.DryRun || err != nil || op.SSHAuthorize == nil || *op.SSHAuthorize != cluster.AuthorizeCommand {
		return
	}
	s := awaitTrials(ctx, r, r.LastSpread)
	for _, name := range s.NotAskingNodes {
		r.Report(finding.Finding{
			Code:     "sshd-not-asking",
			Subjects: finding.AboutNode(name, s.Faults[name].JoinTexts()),
			Text:     "sshd does not ask noded",
			Remedies: []finding.Remedy{finding.RunOnNode(name, "noded check")},
		})
	}
}

// awaitTrials asks the nodes again while one is in its trial, and returns the last answers.
func awaitTrials(ctx context.Context, r *engine.Run, s engine.Spread) engine.Spread {
	ctx, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	for hasTrials(s) && !hasOthersWaiting(r) && task.Pause(ctx, trialPause) == nil {
		again, err := r.Master.Republish(ctx)
		if err != nil || ctx.Err() != nil {
			break
		}
		if again.Done >= s.Done { // a node that was silent this time has not ended its trial
			s = again
		}
	}
	return s
}

func hasTrials(s engine.Spread) bool {
	return slices.ContainsFunc(s.NotAskingNodes, func(n cluster.Name) bool { return s.Faults[n].HasCode(fault.SSHDTrial) })
}

func hasOthersWaiting(r *engine.Run) bool {
	for j := range r.State().ActiveJobs() {
		if j.ID != r.Job.ID {
			return true
		}
	}
	return false
}
