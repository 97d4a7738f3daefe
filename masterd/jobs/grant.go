package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// The code in grant*.go waits until the services on the nodes have applied changes to their grants, and
// reports the services that have not. This wait runs at the end of every job.

// grantOperations lists the operations that this package implements, each bound to its plan function.
var grantOperations = []engine.Operation{engine.Bind(ops.ClusterGrants, awaitGrants)}

// newCertificatesLimit is how long a node may take to obtain new certificates. It allows for all nodes
// requesting them from the same master.
const newCertificatesLimit = 30 * time.Second

// awaitGrants waits until the nodes have installed their configured grants, and reports what is
// missing. It does not change the state, so a new master can safely repeat it.
func awaitGrants(ctx context.Context, r *engine.Run, op opcode.Grants) (json.RawMessage, error) {
	result := json.RawMessage("null")
	s := r.State()
	if r.DryRun {
		r.LogDryRun(fmt.Sprintf("wait until the services of %d nodes have what they get", len(s.Nodes)))
		return result, nil
	}

	if err := r.ConfirmMap(ctx); err != nil {
		return nil, err
	}

	nodes := listAffectedNodes(nil, s)
	g := newServicesWait(r, true, newCertificatesLimit)
	if s.Grants == nil {
		return result, nil
	}

	// Ask a node with units even if it has confirmed its grants. The job reports failed units, and a unit
	// that is down blocks the restarts on other nodes.
	g.awaitNodes(ctx, slices.DeleteFunc(slices.Clone(nodes), func(n *state.Node) bool { return !hasUnits(s, n) && g.hasConfirmed(n) }))
	if !op.Revoked { // a revocation must not be delayed by this extra check
		g.recheckReloads(ctx, nodes)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	g.reportMissed(nodes)
	g.reportManual(op.Revoked)
	g.reportUnits(op.Revoked)
	warnOfMissingValues(r)
	return result, nil
}

func hasUnits(s *state.State, n *state.Node) bool {
	return slices.ContainsFunc(s.GrantsOf(n.UUID).Items, func(i *grants.Item) bool { return i.Unit() != "" })
}

// warnOfMissingValues warns about the secrets and files that grants need but that have not been set.
func warnOfMissingValues(r *engine.Run) {
	s := r.State()
	type need struct{ kind, name string }
	nodes := map[need][]cluster.Name{}
	for _, n := range s.SortedNodes() {
		for _, i := range s.GrantsOf(n.UUID).Items {
			switch {
			case !i.LacksValue():
			case i.Secret != "":
				nodes[need{state.ValueSecret, i.Secret}] = append(nodes[need{state.ValueSecret, i.Secret}], n.Name)
			default:
				nodes[need{state.ValueFile, i.File}] = append(nodes[need{state.ValueFile, i.File}], n.Name)
			}
		}
	}

	byName := func(a, b need) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) }
	for _, v := range slices.SortedFunc(maps.Keys(nodes), byName) {
		r.ReportWarning("value-missing", finding.About(finding.KindNode, slices.Compact(nodes[v])...),
			fmt.Sprintf("the %s %s has no value yet", v.kind, v.name),
			finding.RunInCluster(fmt.Sprintf("gnt-cluster %s set %s <FILE", v.kind, safetext.QuoteWord(v.name))))
	}
}
