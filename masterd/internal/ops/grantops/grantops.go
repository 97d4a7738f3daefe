// Package grantops waits until the services of the nodes follow the grants, and reports those that
// do not. Every job ends with that.
package grantops

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Operations binds the declarations to their plans.
var Operations = []engine.Operation{engine.Bind(ops.ClusterGrants, awaitGrants)}

// NewCertificatesLimit is how long a node may wait for new certificates. All nodes ask one
// master.
const NewCertificatesLimit = 30 * time.Second

// awaitGrants waits until the nodes have what the description of the grants says, and tells
// what they lack. It changes nothing in the state, so the next master may repeat it.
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
	nodes := listNodesBehind(nil, s)
	g := newServicesWait(r, true, NewCertificatesLimit)
	if s.Grants == nil {
		return result, nil
	}
	g.awaitNodes(ctx, nodes)
	if !op.Revoked { // a revocation returns at once
		g.recheckReloads(ctx, nodes)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	g.reportMissed(nodes)
	g.reportManual(op.Revoked)
	g.reportUnits(op.Revoked)
	for _, line := range listMissingValues(r.State()) {
		r.Log(" - WARNING: " + line)
	}
	return result, nil
}

// listMissingValues names the secrets and files that grants need and nobody has set.
func listMissingValues(s *state.State) (lines []string) {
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
	for v, waiting := range nodes {
		lines = append(lines, fmt.Sprintf("The %s %s has no value yet, and %s. Set it: gnt-cluster %s set %s <FILE", v.kind, v.name, describeWaiting(waiting), v.kind, v.name))
	}
	slices.Sort(lines)
	return lines
}

// describeWaiting says which nodes wait for something.
func describeWaiting(nodes []cluster.Name) string {
	nodes = slices.Compact(nodes) // a node may have two grants with one secret
	const most = 5
	var names []string
	for _, n := range nodes[:min(most, len(nodes))] {
		names = append(names, string(n))
	}
	text := strings.Join(names, ", ")
	if len(nodes) > most {
		text += fmt.Sprintf(" and %d more nodes", len(nodes)-most)
	}
	return "these nodes wait for it: " + text
}
