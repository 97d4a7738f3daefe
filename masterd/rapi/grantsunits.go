package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// UnitsReporter is a Backend that can ask a node about units, whether or not its grants name them.
type UnitsReporter interface {
	// ReportUnits takes the units as rpc.GrantsSettleRequest does.
	ReportUnits(ctx context.Context, node cluster.NodeID, units string) (rpc.GrantsReport, error)
}

// allowRestart lets the due restarts of a unit ignore the nodes on which it is down or unknown.
func (a *api) allowRestart(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.RestartAllow.Info)
	if err != nil {
		return nil, err
	}
	var body wire.AllowRestart
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	c, out, err := directops.PlanRestart(r.Context(), a.findUnitsAsker(), s, body.Unit, a.now())
	if err == nil && len(out.Nodes) > 0 && !body.DryRun && !hasFlag(r, flagDryRun) {
		err = a.commitCommand(r, c)
	}
	return out, err
}

// findUnitsAsker returns nil if the backend cannot ask. The plans then say so.
func (a *api) findUnitsAsker() directops.AskUnits {
	if reporter, ok := a.b.(UnitsReporter); ok {
		return reporter.ReportUnits
	}
	return nil
}
