// Package clusterops has the plans of the operations about the whole cluster: its settings and
// name, the redistribution of the map, verification and repair.
package clusterops

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
)

// Operations binds the declarations to their plans.
var Operations = []engine.Operation{
	engine.Bind(ops.ClusterSetParams, setParams).Afterward(checkAuthorizeCommand),
	engine.Bind(ops.ClusterRename, renameCluster),
	engine.Bind(ops.ClusterRedistConf, redistributeMap),
	engine.Bind(ops.ClusterVerify, verifyCluster),
}

// redistributeMap delivers map and roster to all nodes, even if they have them, and has
// the nodes rewrite the files that they derive from these. It changes nothing in the
// state, so the next master may repeat it.
func redistributeMap(ctx context.Context, r *engine.Run, _ wire.Redistribute) (json.RawMessage, error) {
	if r.DryRun {
		r.LogDryRun(fmt.Sprintf("deliver map and roster to %d nodes", len(r.State().Nodes)))
		return json.RawMessage("null"), nil
	}
	spread, err := r.Master.Redistribute(ctx)
	if err != nil {
		return nil, err
	}
	r.ReportSpread(spread)
	if len(spread.Problems) > 0 {
		return nil, fmt.Errorf("not all files follow the cluster's documents:\n%s", strings.Join(spread.Problems, "\n"))
	}
	return json.RawMessage("null"), nil
}
