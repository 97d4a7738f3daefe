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

// UnitsReporter is an optional interface of a Backend. It asks a node for the state of systemd units,
// including units that the node's grants do not mention.
type UnitsReporter interface {
	// ReportUnits returns the state of systemd units on the given node. The argument units has the
	// format of rpc.GrantsSettleRequest.Units.
	ReportUnits(ctx context.Context, node cluster.NodeID, units string) (rpc.GrantsReport, error)
}

// allowRestart lets the pending restarts of a systemd unit go ahead, although on some nodes the unit is
// down or its state is unknown.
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

// findUnitsAsker returns the backend's function for querying a node's systemd units, or nil if it has
// none. The functions in directops accept nil, and then report that the nodes could not be asked.
func (a *api) findUnitsAsker() directops.AskUnits {
	if reporter, ok := a.b.(UnitsReporter); ok {
		return reporter.ReportUnits
	}
	return nil
}
