package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

// The code in cluster*.go implements the operations on the whole cluster: changing its settings and
// name, redistributing the map, and verifying and repairing it.

// clusterOperations lists the operations that this package implements, each bound to its plan function.
var clusterOperations = []engine.Operation{
	engine.Bind(ops.ClusterSetParams, setParams).Afterward(checkAuthorizeCommand),
	engine.Bind(ops.ClusterRename, renameCluster),
	engine.Bind(ops.ClusterRedistConf, redistributeMap),
	engine.Bind(ops.ClusterVerify, verifyCluster),
}

// redistributeMap delivers the map and the roster to all nodes, even if they are up to date, and makes
// the nodes rewrite the files derived from them. It does not change the state, so a new master can
// safely repeat it.
func redistributeMap(ctx context.Context, r *engine.Run, _ wire.Redistribute) (json.RawMessage, error) {
	if r.DryRun {
		r.LogDryRun(fmt.Sprintf("deliver map and roster to %d nodes", len(r.State().Nodes)))
		return json.RawMessage("null"), nil
	}

	propagation, err := r.Master.Redistribute(ctx)
	if err != nil {
		return nil, err
	}

	r.ReportPropagation(propagation)
	if len(propagation.Problems) > 0 {
		return nil, fmt.Errorf("not all files follow the cluster's documents:\n%s", strings.Join(propagation.Problems, "\n"))
	}
	return json.RawMessage("null"), nil
}
