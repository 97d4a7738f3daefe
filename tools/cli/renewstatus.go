package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

var errNoRenewal = &exitError{ExitFailed, "There is no renewal: none was started, or its job is deleted"}

// fetchNewestRenewal returns the newest job that renews keys.
func (a *app) fetchNewestRenewal(ctx context.Context) (wire.Job, error) {
	var job wire.Job
	var heads []wire.JobHead
	if err := a.client.Get(ctx, "/2/jobs?bulk=1", &heads); err != nil {
		return job, err
	}
	for _, h := range slices.Backward(heads) {
		for _, raw := range h.Ops {
			if opcode.ID(raw) == opcode.ClusterRenewCrypto {
				return job, a.client.Get(ctx, fmt.Sprintf("/2/jobs/%d", h.ID), &job)
			}
		}
	}
	return job, errNoRenewal
}

func (a *app) showRenewalStatus(ctx context.Context) error {
	j, err := a.fetchNewestRenewal(ctx)
	if err != nil {
		return err
	}
	var left wire.Renewals
	if err := a.client.Get(ctx, "/2/renew-crypto", &left); err != nil {
		return err
	}
	r := reportOf(j)
	if a.asJSON {
		return a.printJSON(struct {
			jobReport
			wire.Renewals
		}{r, left})
	}
	output.WriteItems(a.out, append(r.listItems(), listLaggingNodes(left)...))
	return nil
}

// listLaggingNodes lists the nodes that a renewal has not reached.
func listLaggingNodes(left wire.Renewals) []output.Item {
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
		return []output.Item{{Key: "Nodes still to be renewed", Value: "none"}}
	}
	return []output.Item{{Key: "Nodes still to be renewed", Value: nodes}}
}

// fetchRunningRenewal returns the newest renewal, which must still be running.
func (a *app) fetchRunningRenewal(ctx context.Context) (wire.Job, error) {
	j, err := a.fetchNewestRenewal(ctx)
	if state := (jobState{status: j.Status}); err == nil && state.isFinished() {
		err = &exitError{ExitFailed, fmt.Sprintf("No renewal is running: the newest, job %d, has finished: %s", j.ID, j.Status)}
	}
	return j, err
}

// abortRenewal cancels the renewal, and waits until it has restored the old keys.
func (a *app) abortRenewal(ctx context.Context) error {
	j, err := a.fetchRunningRenewal(ctx)
	if err != nil {
		return err
	}
	if j.Status != "canceling" {
		if err := a.cancelJob(ctx, j.ID); err != nil {
			return err
		}
	}
	state, err := a.awaitJob(ctx, j.ID, a.newOwnFollower(j.ID))
	switch {
	case err != nil:
		return err
	case state.status == "canceled":
		return nil
	case state.status == "success":
		a.printWarning("Job %d was too far to return to the old keys, and has finished.", j.ID)
		return &exitError{ExitFailed, ""}
	}
	return state.decodeError(j.ID)
}

// resumeRenewal waits for the renewal, and returns its exit code.
func (a *app) resumeRenewal(ctx context.Context) error {
	j, err := a.fetchNewestRenewal(ctx)
	if err != nil {
		return err
	}
	state, err := a.awaitJob(ctx, j.ID, a.newOwnFollower(j.ID))
	if err != nil {
		return err
	}
	return a.reportEnd(j.ID, state)
}
