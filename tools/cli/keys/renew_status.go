package keys

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/cli/jobs"
	"rolekey/tools/console"
)

var errNoRenewal = &console.ExitError{Code: console.ExitFailed, Text: "There is no renewal: none was started, or its job is deleted"}

// fetchNewestRenewal returns the newest job that renews keys.
func fetchNewestRenewal(ctx context.Context, a *core.App) (wire.Job, error) {
	var job wire.Job
	var heads []wire.JobHead
	if err := a.Client.Get(ctx, "/2/jobs?bulk=1", &heads); err != nil {
		return job, err
	}

	for _, h := range slices.Backward(heads) {
		for _, raw := range h.Ops {
			if opcode.ID(raw) == opcode.ClusterRenewCrypto {
				return job, a.Client.Get(ctx, fmt.Sprintf("/2/jobs/%d", h.ID), &job)
			}
		}
	}
	return job, errNoRenewal
}

func showRenewalStatus(ctx context.Context, a *core.App) error {
	j, err := fetchNewestRenewal(ctx, a)
	if err != nil {
		return err
	}

	var left wire.Renewals
	if err := a.Client.Get(ctx, "/2/renew-crypto", &left); err != nil {
		return err
	}

	r := jobs.BuildReport(j)
	if a.AsJSON {
		return a.PrintJSON(struct {
			jobs.Report
			wire.Renewals
		}{r, left})
	}

	console.WriteItems(a.Out, append(r.ListItems(a), listLaggingNodes(left)...))
	r.PrintFindings(ctx, a, "")
	return nil
}

// listLaggingNodes returns the output item that lists the nodes whose certificates or signing keys have
// not been renewed yet.
func listLaggingNodes(left wire.Renewals) []console.Item {
	var nodes []string
	for _, n := range left.Behind {
		what := []string{}
		if n.Certificates != nil {
			what = append(what, "certificates")
		}
		if n.Signing {
			what = append(what, "signing key")
		}
		nodes = append(nodes, n.Node+": "+strings.Join(what, ", "))
	}

	if len(nodes) == 0 {
		return []console.Item{{Key: "Nodes still to be renewed", Value: "none"}}
	}
	return []console.Item{{Key: "Nodes still to be renewed", Value: nodes}}
}

// fetchRunningRenewal returns the newest job that renews keys, or an error if that job has already
// finished.
func fetchRunningRenewal(ctx context.Context, a *core.App) (wire.Job, error) {
	j, err := fetchNewestRenewal(ctx, a)
	if state := (jobresult.Job{Status: j.Status}); err == nil && state.IsFinished() {
		err = &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("No renewal is running: the newest, job %d, has finished: %s", j.ID, j.Status)}
	}
	return j, err
}

// abortRenewal cancels the renewal, and waits until it has restored the old keys.
func abortRenewal(ctx context.Context, a *core.App) error {
	j, err := fetchRunningRenewal(ctx, a)
	if err != nil {
		return err
	}

	if j.Status != "canceling" {
		if err := jobs.CancelJob(ctx, a, j.ID); err != nil {
			return err
		}
	}

	state, err := core.AwaitJob(ctx, a, j.ID, core.NewPlainFollower(a, j.ID))
	switch {
	case err != nil || state.Status == "canceled":
	case state.Status == "success":
		err = &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("Job %d was too far to return to the old keys, and has finished.", j.ID)}
	default:
		err = state.DecodeError(j.ID)
	}
	return a.EndWithError(ctx, jobresult.Ending{Job: state.Job}, err) // err is nil if the job was canceled as requested
}

// resumeRenewal waits for the newest job that renews keys, and reports its outcome.
func resumeRenewal(ctx context.Context, a *core.App) error {
	j, err := fetchNewestRenewal(ctx, a)
	if err != nil {
		return err
	}
	return core.FollowJob(ctx, a, core.Submission{Plain: true}, j.ID, func(e *jobresult.Ending) error {
		core.ShortenEnding(a, e)
		return nil
	})
}
