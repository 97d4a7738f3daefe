package accessops

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// RecordRemaining adds to the job's last update what remains of the access that its operations
// took away, and where they are incomplete. A job that failed may have changed something, too.
func RecordRemaining(ctx context.Context, r *engine.Run, _ error) error {
	list := slices.Concat(r.Preview, grantops.ReportExposed(ctx, r))
	for i, raw := range r.Job.Ops {
		succeeded := r.Update.OpStatus[i] == state.JobSuccess
		if succeeded && opcode.ChangesPeople(opcode.ID(raw)) {
			r.Update.OpResult[i] = appendResults(r.Update.OpResult[i], opcode.ResultJobCanceled, r.ListCanceled())
		}
		if opcode.ParseOptions(raw).DryRun || !succeeded && (i != r.Index || !r.HasCommitted()) {
			continue
		}
		entries, pending := selectRemaining(ctx, r, raw)
		list = append(list, entries...)
		if len(opcode.ParseRequest(raw).ListRemovedPeople()) > 0 {
			warnOfKeySources(r)
		}
		if succeeded && ops.Lookup(raw).Has(ops.NamesIncomplete) {
			r.Update.OpResult[i] = addIncomplete(r.Update.OpResult[i], slices.Concat(r.Incomplete[i], pending), r.ListUnreachable())
		}
	}
	return r.Update.SetRemaining(list, r.State().FeatureLevel)
}

// selectRemaining returns the entries that concern an operation, and the nodes of those that
// make it incomplete.
func selectRemaining(ctx context.Context, r *engine.Run, raw json.RawMessage) (entries remaining.List, pending []string) {
	part := makeSelection(r.State(), raw)
	if part == nil {
		return nil, nil
	}
	if part.fresh {
		entries = r.Master.RefreshRemaining(ctx)
	} else {
		entries = r.Master.Remaining()
	}
	entries = slices.DeleteFunc(slices.Clone(entries), func(e remaining.Entry) bool { return !part.covers(e) })
	for _, e := range entries {
		if part.awaits != nil && part.awaits(e) && (remaining.List{e}).IsPending() {
			pending = append(pending, cmp.Or(string(e.Node), "the cluster"))
		}
	}
	return entries, pending
}

// addIncomplete appends the nodes to a result, except those that the job lists as unreachable.
func addIncomplete(result json.RawMessage, nodes []string, unreachable []state.Unreachable) json.RawMessage {
	listed := map[string]bool{}
	for _, u := range unreachable {
		listed[u.Node] = true
	}
	slices.Sort(nodes)
	nodes = slices.DeleteFunc(slices.Compact(nodes), func(n string) bool { return listed[n] })
	return appendResults(result, opcode.ResultIncomplete, engine.LimitNames(nodes, engine.MaxNamed))
}

// appendResults appends one pair for each value to a result.
func appendResults(result json.RawMessage, kind string, values []string) json.RawMessage {
	if len(values) == 0 {
		return result
	}
	var pairs [][2]string
	_ = json.Unmarshal(result, &pairs) // these operations have no other results
	for _, value := range values {
		pairs = append(pairs, [2]string{kind, value})
	}
	result, _ = json.Marshal(pairs) // strings can always be encoded
	return result
}
