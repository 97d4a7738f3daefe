package jobs

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
)

// After a switch to --ssh-authorize=command, each node tests whether its sshd asks noded for keys, and
// may acknowledge the map before a slow test has finished. The job polls for the result every
// trialPollInterval for up to trialTimeout, unless another job is waiting.
const (
	trialTimeout      = 15 * time.Second
	trialPollInterval = 500 * time.Millisecond
)

// checkAuthorizeCommand reports the nodes whose sshd does not ask noded for authorized keys. It does
// nothing unless the operation sets --ssh-authorize=command.
func checkAuthorizeCommand(ctx context.Context, r *engine.Run) {
	op, err := ops.ClusterSetParams.Decode(r.Body())
	if r.DryRun || err != nil || op.SSHAuthorize == nil || *op.SSHAuthorize != cluster.AuthorizeCommand {
		return
	}

	s := awaitTrials(ctx, r, r.LastPropagation)
	for _, name := range s.NotAskingNodes {
		r.Report(finding.Finding{
			Code:     "sshd-not-asking",
			Subjects: finding.AboutNode(name, s.Faults[name].JoinTexts()),
			Text:     "sshd does not ask noded",
			Remedies: []finding.Remedy{finding.RunOnNode(name, "noded check")},
		})
	}
}

// awaitTrials polls the nodes as long as any of them is still testing its sshd configuration, and
// returns the latest result. It gives up after trialTimeout, or when another job is waiting.
func awaitTrials(ctx context.Context, r *engine.Run, s engine.Propagation) engine.Propagation {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	for hasTrials(s) && !hasOthersWaiting(r) && task.Pause(ctx, trialPollInterval, nil) == nil {
		again, err := r.Master.Republish(ctx)
		if err != nil || ctx.Err() != nil {
			break
		}
		// Ignore a round in which fewer nodes responded: a missing response does not mean that the node
		// has finished its test.
		if again.Done >= s.Done {
			s = again
		}
	}
	return s
}

func hasTrials(s engine.Propagation) bool {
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
