package rapi

import (
	"fmt"
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// putGrants replaces the cluster's grants file with the one in the request.
func (a *api) putGrants(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GrantsApply.Info)
	if err != nil {
		return nil, err
	}

	var body wire.GrantsPut
	if err := decodeBody(r, &body, "text"); err != nil {
		return nil, err
	}

	c, err := ops.PlanGrants(s, body, a.now())
	if err != nil {
		return nil, err
	}
	return a.changeGrants(r, s, c)
}

// putGrantValue stores the contents of a secret or a file for grants. Its error messages never quote
// those contents.
func (a *api) putGrantValue(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GrantValueSet.Info)
	if err != nil {
		return nil, err
	}

	kind, name := mux.Vars(r)["kind"], mux.Vars(r)["name"]
	if err := ops.CheckValueName(name); err != nil {
		return nil, err
	}

	var body wire.GrantValuePut
	if decodeBody(r, &body) != nil {
		return nil, badRequest(fmt.Sprintf("Invalid body: want {\"value\": \"BASE64\"}, with at most %d bytes", grants.MaxValue))
	}
	defer clear(body.Value)

	c, err := ops.PlanValue(s, kind, name, body.Value)
	if err != nil {
		return nil, err
	}
	return a.changeGrants(r, s, c)
}

func (a *api) removeGrantValue(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GrantValueRemove.Info)
	if err != nil {
		return nil, err
	}
	c, err := ops.PlanValueRemoval(s, mux.Vars(r)["kind"], mux.Vars(r)["name"])
	if err != nil {
		return nil, err
	}
	return a.changeGrants(r, s, c)
}

func (a *api) confirmGrants(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GrantsConfirm.Info)
	if err != nil {
		return nil, err
	}

	var body wire.GrantsConfirm
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	c, err := ops.PlanConfirmation(s, body)
	if err != nil {
		return nil, err
	}
	return a.changeGrants(r, s, c)
}

func (a *api) renewGrant(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GrantRenew.Info)
	if err != nil {
		return nil, err
	}
	var body wire.GrantRenew
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	// If the first attempt of a retried request has submitted its job, it has also made the change.
	job, err := a.findSubmittedJob(r)
	if err != nil {
		return nil, err
	}

	c := ops.PlanRenewal(s, body)
	c.Made = job != 0
	return a.changeGrants(r, s, c)
}

// changeGrants commits a change of the grants and, if necessary, submits a job that waits for the nodes
// to apply it. The response describes how the change affects the nodes.
func (a *api) changeGrants(r *http.Request, s *state.State, c ops.GrantsChange) (any, error) {
	c.DryRun = c.DryRun || hasFlag(r, flagDryRun)
	e, err := c.PlanEffect(s, func(id cluster.NodeID) (rpc.GrantsReport, error) { return a.b.GrantsReport(r.Context(), id) }, a.now())
	if err != nil {
		return nil, err
	}

	observed := a.b.AssessHealth(s).Services
	e.WarnOfMove(r.Context(), a.b.ReportUnits, s)

	if !c.DryRun && !c.Made {
		if err := a.commitCommand(r, c.Command); err != nil {
			return nil, err
		}
	}

	// Treat a retried request as a change even if nothing is left to do, because its first attempt may
	// have made the change.
	repeated := !c.DryRun && r.Header.Get(wire.RepeatedHeader) != ""
	e.Changed = !c.Made || repeated
	if !c.DryRun && (e.Follow || (c.Made && repeated)) {
		a.followGrants(r, &e.GrantsPlan, e.Revokes)
	}

	// Query the nodes about their services only after the commit, so that an unresponsive node cannot
	// delay a revocation. The job reports unresponsive nodes. A dry run has no job, so in a dry run
	// these nodes are reported here instead.
	var background task.Fanout
	background.Go(func() {
		e.Unconfirmed, e.UnconfirmedUnchanged = c.DescribeUnconfirmed(r.Context(), a.b.ReportUnits, s, e.Next, observed)
	})
	if c.Kind() == state.KindGrants {
		e.Warnings = append(e.Warnings, ops.WarnOfReloads(r.Context(), a.b.ReportUnits, e.Next, c.DryRun)...)
	}
	background.Wait()
	return e.GrantsPlan, nil
}

// followGrants submits the job that waits until the nodes have applied a change of the grants, and
// stores its ID in plan. A failure only adds a warning to plan, because the nodes apply the committed
// change even without the job.
func (a *api) followGrants(r *http.Request, plan *wire.GrantsPlan, revoked bool) {
	job, err := submitJob(a, r, ops.ClusterGrants, opcode.Grants{Revoked: revoked})
	if err != nil {
		plan.Warnings = append(plan.Warnings,
			fmt.Sprintf("the change is made, but no job waits until the nodes have it: "+
				"%v. To see whether they do: gnt-cluster grants status", err))
		return
	}
	plan.Job = job
}
